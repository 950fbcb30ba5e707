"""A push reads an archive or a layout again only once it has changed."""

import gzip
import io
import tarfile
from unittest.mock import Mock

import pytest

from tests.support.saved_images import Saved, docker_archive, entry, layer, oci_archive
from windlass_images import commands


def write_archive(path, image):
    path.write_bytes(gzip.compress(docker_archive(image)))


def write_layout(path, image):
    with tarfile.open(fileobj=io.BytesIO(oci_archive(image))) as tar:
        tar.extractall(path, filter="data")


@pytest.mark.parametrize("write", [write_archive, write_layout])
def test_a_source_is_read_once_for_each_version(tmp_path, monkeypatch, write):
    monkeypatch.setattr(commands, "default_directory", lambda: tmp_path / "cache")
    monkeypatch.setattr(commands, "_copy_image", Mock(wraps=commands._copy_image))
    source = tmp_path / "image"
    write(source, Saved([layer(entry("file", b"old"))]))
    first = commands._read_image(str(source), "")
    assert commands._read_image(str(source), "") == first
    assert commands._copy_image.call_count == 1

    write(source, Saved([layer(entry("file", b"new"))], names=["app:2"]))
    image, names = commands._read_image(str(source), "")
    assert (image.digest == first[0].digest, names) == (False, ["app:2"])
