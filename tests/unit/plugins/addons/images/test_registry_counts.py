"""The counts that spare a push from listing its namespace."""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from unittest.mock import Mock

import pytest

from windlass import TooLargeError
from windlass_images.image import digest_of
from windlass_images.server.blobs import Blobs
from windlass_images.server.catalog import Catalog
from windlass_images.server.routes import Routes

LIMIT = 100


@pytest.fixture
def blobs(tmp_path):
    return Blobs(tmp_path, "owner", {"reserve_bytes": 0, "max_image_bytes": LIMIT, "max_namespace_bytes": LIMIT})


def store(blobs, data, **options):
    with closing(blobs.start_upload(**options)) as upload:
        upload.write(data)
        upload.complete(digest_of(data))


def assert_free(blobs, size):
    upload = blobs.start_upload()
    try:
        upload.write(bytes(size))
        with pytest.raises(TooLargeError):
            upload.write(b"x")
    finally:
        upload.close(discard=True)
    files = list(blobs.directory.iterdir())
    assert (blobs.root / "owner.usage").read_text().split() == [str(LIMIT - size), str(len(files))]


def test_the_count_follows_every_change(blobs):
    for _ in range(2):
        store(blobs, b"a" * 10)
    store(blobs, b"b" * 20, is_replica=True)
    with closing(blobs.start_upload()) as unfinished:
        unfinished.write(b"c" * 5)
    with closing(blobs.resume_upload(unfinished.identifier)) as resumed:
        resumed.write(b"d" * 5)
    assert (blobs.directory / f"upload-{unfinished.identifier}").read_bytes() == b"cccccddddd"
    assert_free(blobs, 60)
    assert blobs.sweep([digest_of(b"a" * 10)], float("inf")) == 30
    assert (blobs.root / "owner.usage").exists()
    blobs.discard(blobs.directory / f"upload-{resumed.identifier}")  # the sweep has removed it already
    assert_free(blobs, 90)
    blobs.sweep([], float("inf"))
    assert list(blobs.root.iterdir()) == []


def test_a_replica_may_exceed_the_limits(blobs):
    for content in (b"a", b"b"):
        store(blobs, content * (LIMIT + 1), is_replica=True)
    with pytest.raises(TooLargeError, match="max_namespace_bytes"):
        blobs.start_upload()


def test_parallel_uploads_stop_exactly_at_the_limit(blobs):
    def fill(_):
        with closing(blobs.start_upload()) as upload, suppress(TooLargeError):
            while True:
                upload.write(b"x")

    with ThreadPoolExecutor(8) as workers:  # like processes, they share only the files and their locks
        list(workers.map(fill, range(8)))
    assert sum(path.stat().st_size for path in blobs.directory.iterdir()) == LIMIT


def test_files_of_an_earlier_release_are_counted(blobs):
    blobs.directory.mkdir()
    blobs.path(digest_of(b"old")).write_bytes(b"old")
    assert_free(blobs, 97)


def test_a_change_that_is_interrupted_leads_to_a_new_count(blobs):
    def enlarge_and_die(size):
        os.truncate(blobs.directory / f"upload-{upload.identifier}", size)
        raise SystemExit

    with closing(blobs.start_upload()) as upload, pytest.raises(SystemExit):
        blobs.extend(Mock(tell=lambda: 0, truncate=enlarge_and_die), 40, is_limited=True)
    assert_free(blobs, 60)


def test_a_starting_worker_distrusts_the_count(blobs):
    store(blobs, b"a" * 10)
    (blobs.root / "owner.usage").write_text("0 0")  # as after a power failure
    Routes(Mock(), blobs.root)
    assert_free(blobs, 90)


def test_a_rejected_upload_does_not_count_again(blobs, monkeypatch):
    store(blobs, b"a" * 10)
    monkeypatch.setattr(Path, "glob", Mock(side_effect=AssertionError))
    assert_free(blobs, 90)


def test_the_catalog_reads_only_what_has_changed():
    def record(name, *digests):
        return {"metadata": {"namespace": "shop", "name": name}, "spec": {"repository": "web", "blobs": digests}}

    records = {"one": record("one", "a", "b"), "two": record("two", "b")}
    reader = Mock(**{"get.side_effect": lambda _resource, _namespace, name: records.get(name)})
    reader.list.side_effect = lambda _resource: records.values()
    catalog = Catalog(Mock(reader=reader))

    def counts(change, changed):
        reader.reset_mock()
        reader.changed.side_effect = lambda _resource, since: (change, () if since == change else changed)
        return [catalog.count(key) for key in ("shop", "shop/web@a", "shop/web@b", "other")]

    assert counts(1, None) == [2, 1, 2, 0]
    records["one"] = record("one", "b")
    assert counts(2, [("shop", "one")]) == [2, 0, 2, 0]
    assert (reader.get.call_count, reader.list.call_count) == (1, 0)
    del records["two"]
    assert counts(3, None) == [1, 0, 1, 0]
    assert set(catalog._counts) == {"shop", "shop/web@b"}
