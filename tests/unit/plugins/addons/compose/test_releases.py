"""A project that is deployed from a new directory for each release."""

import shutil
from dataclasses import replace

import pytest

from tests.unit.plugins.addons.compose.test_bind_mounts import Cluster
from windlass_compose.translation import TranslationError
from windlass_compose.translation.storage import writable_releases

BOTH = {"web": ["./site:/site:ro"], "db": ["./data:/data"]}


@pytest.fixture
def shop(tmp_path):
    shop = Cluster(tmp_path / "1/shop")
    for name in ("site/page", "site/sub/page", "data/records", "key"):
        shop.write(name)
    return shop


@pytest.fixture
def second(shop, tmp_path):
    return shutil.copytree(shop.directory, tmp_path / "2/shop")


def test_files_follow_and_data_stays(shop, second):
    for directory in (shop.directory, second):
        shop.apply(BOTH | {"tool": {"secrets": ["key"]}}, "one", directory, secrets={"key": {"file": "key"}})
        assert (shop.place("/site"), shop.place("/run/secrets/key", "tool")) == (directory / "site", directory / "key")
        assert shop.place(service="db") == shop.directory / "data"
    assert f"./data remains {shop.directory}/data" in shop.warnings
    assert "./site" not in shop.warnings
    shutil.rmtree(shop.directory)
    with pytest.raises(TranslationError, match="whose files are gone"):
        shop.apply(BOTH, "one", second)


@pytest.mark.parametrize("written", [".", "./site", "./site/sub"])
@pytest.mark.parametrize("is_recorded", [True, False])
def test_what_a_service_once_wrote_stays(shop, second, written, is_recorded):
    reader = {"web": BOTH["web"]}
    shop.apply(reader | {"writer": [f"{written}:/data"]}, "one")
    if is_recorded:
        shop.apply(reader, "one")
    else:
        shop.storage = {key: replace(one, was_writable=False) for key, one in shop.storage.items()}
    for _ in range(2):
        shop.apply(reader, "one", second)
        assert shop.place("/site") == shop.directory / "site"


def test_files_that_the_new_release_lacks_stay(shop, second):
    shop.apply(BOTH, "one")
    shutil.rmtree(second / "site")
    shop.apply(BOTH, "one", second)
    assert shop.place("/site") == shop.directory / "site"


def test_a_new_release_can_mount_the_parent_of_an_earlier_mount(shop, second):
    shop.apply({"web": ["./site/sub:/site:ro"]}, "one")
    shop.apply(BOTH, "one", second)
    assert shop.place("/site") == second / "site"


def test_a_link_to_shared_data_follows(shop, second, tmp_path):
    for directory in (shop.directory, second):
        (directory / "link").symlink_to(tmp_path / "shared")
        shop.apply({"web": ["./link:/data"]}, "one", directory)
        assert (shop.place(), shop.warnings) == (directory / "link", "")


def test_a_switched_link_redeploys_readers_and_hides_no_data(shop, second, tmp_path):
    current = tmp_path / "current"
    current.symlink_to(shop.directory)
    shop.apply(BOTH, "one", current)
    first = shop.template()
    shop.apply(BOTH, "one")
    assert (shop.template(), shop.warnings) == (first, "")
    current.unlink()
    current.symlink_to(second)
    shop.apply(BOTH, "one", current)
    switched = shop.template()
    assert switched != first
    shop.apply(BOTH, "one", current)
    assert shop.template() == switched
    assert (shop.place("/site"), shop.place(service="db")) == (current / "site", shop.directory / "data")


WRITABLE = {"web": ["./site:/site"]}


def test_writable_code_follows_each_release_if_no_service_has_changed_it(shop, second, tmp_path):
    shop.apply(WRITABLE, "one")
    shop.write("site/__pycache__/page.pyc")
    for directory in (second, shutil.copytree(second, tmp_path / "3/shop")):
        (directory / "site/page").write_text(str(directory))
        shop.apply(WRITABLE, "one", directory)
        assert shop.place("/site") == directory / "site"
        assert f"./site is now {directory}/site" in shop.warnings


def test_written_files_stay_if_the_release_has_not_changed_them(shop, second):
    shop.apply(WRITABLE, "one")
    shop.write("site/upload")
    for directory in (shop.directory, second):
        shop.apply(WRITABLE, "one", directory)
        assert shop.place("/site") == shop.directory / "site"


@pytest.mark.parametrize("case", ["written", "nested", "large"])
def test_new_files_are_neither_skipped_nor_mounted_over_possible_data(shop, second, case, monkeypatch):
    services = WRITABLE | ({"db": ["./site/sub:/data"]} if case == "nested" else {})
    if case == "large":
        monkeypatch.setattr(writable_releases, "MAX_COMPARED_BYTES", 1)
    shop.apply(services, "one")
    if case == "written":
        shop.write("site/upload")
        shop.apply(services, "one")
    (second / "site/page").write_text("new")

    with pytest.raises(TranslationError, match="where a service may have written data; add --take-over"):
        shop.apply(services, "one", second)

    shop.apply(services, "one", second, take_over=True)
    assert shop.place("/site") == shop.directory / "site"
