"""The user's settings for uv and pip, with an index that needs a password."""

import base64
import hashlib
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.support.python_images import PROJECT, uv, write_files
from tests.support.small_wheels import write_wheel
from tests.support.threaded_servers import in_thread
from windlass_images.building.errors import BuildError
from windlass_images.building.indexes import index_variables
from windlass_images.building.installing.compiling import fetch_archive

PASSWORD = "s3cr3t-of-the-index"


class WithPassword(SimpleHTTPRequestHandler):
    def do_GET(self):
        if self.headers["Authorization"] == f"Basic {base64.b64encode(f'me:{PASSWORD}'.encode()).decode()}":
            super().do_GET()
        else:
            self.send_error(401)

    def log_message(self, *_):
        pass


@pytest.fixture
def index(tmp_path, monkeypatch):
    """The URL of an index with the package `private`, without the password. uv has no other source."""
    (tmp_path / "index/private").mkdir(parents=True)
    write_wheel(tmp_path / "index/private", "private", "1")
    handler = partial(WithPassword, directory=tmp_path / "index")
    with in_thread(ThreadingHTTPServer(("127.0.0.1", 0), handler)) as server:
        (tmp_path / "empty").mkdir()
        (tmp_path / "uv.toml").write_text("")
        monkeypatch.setenv("PIP_INDEX_URL", (tmp_path / "empty").as_uri())
        monkeypatch.setenv("HTTPS_PROXY", "http://127.0.0.1:1")  # no request leaves this machine
        yield f"http://127.0.0.1:{server.server_port}"


def with_password(url):
    return url.replace("//", f"//me:{PASSWORD}@")


def assert_has_only_the_package(image, reported):
    assert image.installed == {"private-1"}
    assert PASSWORD not in repr((image.config, image.added, reported))


@pytest.mark.parametrize("name", ["UV_DEFAULT_INDEX", "UV_INDEX", "PIP_INDEX_URL", "PIP_EXTRA_INDEX_URL"])
async def test_a_variable_chooses_the_index(build, index, reported, monkeypatch, name):
    monkeypatch.setenv(name, with_password(index))
    assert_has_only_the_package(await build({"requirements.txt": "private"}), reported)
    monkeypatch.setenv(name, index.replace("//", f"//other:{PASSWORD}@"))
    with pytest.raises(BuildError, match="private") as failure:
        await build({"requirements.txt": "private==1"}, no_cache=True)
    assert PASSWORD not in str(failure.value)


async def test_files_with_credentials_stay_out_of_the_image(build, project, index, reported, monkeypatch):
    text = f"[global]\nindex-url = {with_password(index)}\nfind-links = /missing\n"
    monkeypatch.delenv("PIP_INDEX_URL")
    monkeypatch.setenv("PIP_CONFIG_FILE", str(project / "my.conf"))
    others = dict.fromkeys(
        (".netrc", ".pypirc", "pip.conf", "pdm.toml", "poetry.toml", ".git-credentials", "deploy/uv.toml"), PASSWORD
    )
    assert_has_only_the_package(await build({"requirements.txt": "private", "my.conf": text, **others}), reported)
    with pytest.raises(BuildError, match=r"my\.conf is not a valid configuration of pip; correct it$"):
        await build({"my.conf": PASSWORD})


async def test_a_locked_project_gets_the_credentials_of_a_named_index(build, project, index, reported, monkeypatch):
    monkeypatch.delenv("UV_CONFIG_FILE")
    monkeypatch.setenv("UV_INDEX_OURS_USERNAME", "me")
    monkeypatch.setenv("UV_INDEX_OURS_PASSWORD", PASSWORD)
    named = f'[[tool.uv.index]]\nname = "ours"\nurl = "{index}"\ndefault = true\n'
    uv(write_files(project, {"pyproject.toml": PROJECT.format('"private"') + named}), "lock", "--no-cache")
    assert_has_only_the_package(await build(), reported)


async def test_a_password_in_the_project_is_reported_and_a_variable_replaces_it(build, index, reported, monkeypatch):
    await build({"requirements.txt": f"--index-url {with_password(index)}\nprivate"})
    assert "requirements.txt has a password in a URL" in reported[0]
    reported.clear()
    monkeypatch.setenv("SECRET", PASSWORD)
    text = f"--index-url {with_password(index)}\nprivate==1".replace(PASSWORD, "${SECRET}")
    assert_has_only_the_package(await build({"requirements.txt": text}), reported)
    assert not any("warning" in line for line in reported)


async def test_pips_extra_index_does_not_hide_the_wheels_of_the_other(build, index, tmp_path, monkeypatch):
    (tmp_path / "empty/private").mkdir()
    wheel = write_wheel(tmp_path / "empty/private", "private", "1", tag="cp311-cp311-manylinux_2_17_x86_64")
    (tmp_path / "empty/private/index.html").write_text(f'<a href="{wheel.name}">{wheel.name}</a>')
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", (tmp_path / "empty").as_uri())
    monkeypatch.setenv("PIP_INDEX_URL", with_password(index))
    assert (await build({"requirements.txt": "private==1"})).installed == {"private-1"}


def test_pips_indexes_yield_to_uvs_and_to_the_projects(monkeypatch, tmp_path):
    """Otherwise pip's way of searching all indexes would let a public package replace a private one."""
    names = {"UV_INDEX_URL", "UV_EXTRA_INDEX_URL", "UV_INDEX_STRATEGY"}
    monkeypatch.setenv("PIP_INDEX_URL", "https://pip.example.com")
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", "https://extra.example.com")
    assert names <= index_variables(["flask"]).keys()
    for text in ("flask\n--index-url https://own.example.com", "[[tool.uv.index]]"):
        assert names.isdisjoint(index_variables([text]))
    with monkeypatch.context() as changed:
        changed.setenv("UV_INDEX", "https://uv.example.com")
        assert names.isdisjoint(index_variables())
    (tmp_path / "uv.toml").write_text("[[index]]")
    assert names.isdisjoint(index_variables())


def test_a_source_archive_is_fetched_with_the_password_of_its_own_host(index, tmp_path, monkeypatch):
    wheel = tmp_path / "index/private/private-1-py3-none-any.whl"
    source = {
        "url": f"{index}/private/{wheel.name}",
        "hashes": {"sha256": hashlib.sha256(wheel.read_bytes()).hexdigest()},
    }
    monkeypatch.setenv("PIP_INDEX_URL", with_password("https://other.example.com"))
    with pytest.raises(BuildError, match="401"):
        fetch_archive(source, tmp_path)
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", with_password(index))
    assert fetch_archive(source, tmp_path).read_bytes() == wheel.read_bytes()


@pytest.mark.parametrize("declaration", ["requirements.txt", "uv.lock"])
async def test_settings_for_this_machines_environments_change_nothing(build, project, monkeypatch, declaration):
    write_files(
        project, {"pyproject.toml": PROJECT.format('"tool"'), "requirements.txt": "tool", "limits.txt": "tool<3"}
    )
    uv(project, "lock")
    expected = await build(settings={"dependencies": declaration})
    switches = "COMPILE_BYTECODE LOCKED NO_DEV SYSTEM_PYTHON MANAGED_PYTHON NO_INSTALLER_METADATA NO_EDITABLE".split()  # noqa: SIM905
    values = {"LINK_MODE": "symlink", "PYTHON": "3.7", "PROJECT": "/missing", "CONSTRAINT": str(project / "limits.txt")}
    for name, value in (dict.fromkeys(switches, "1") | values).items():
        monkeypatch.setenv(f"UV_{name}", value)
    for name in ("REQUIRE_VIRTUALENV", "USER", "TARGET", "CONSTRAINT"):
        monkeypatch.setenv(f"PIP_{name}", "1")
    assert (await build(settings={"dependencies": declaration}, no_cache=True)).digest == expected.digest
