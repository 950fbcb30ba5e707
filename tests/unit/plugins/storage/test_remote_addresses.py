"""The addresses and credentials of `windlass storage add`."""

from io import BytesIO

import click
import pytest

from windlass import VolumeDriverError
from windlass_storage.remote.credentials import SCHEMES_OF_FLAGS, gather
from windlass_storage.remote.rclone.files import explain, remote_path, write_config
from windlass_storage.remote.share import Share, parse_address


def gathered(url, stored=(), **flags):
    return gather(parse_address(url), {**dict.fromkeys(SCHEMES_OF_FLAGS, ()), **flags}, dict(stored))


@pytest.mark.parametrize(
    "url",
    ["nas:/x", "mnt", "//nas/x", "/a/../b", "nfs://-o/x", "nfs://h:x/", "s3://b:9000", "s3://b?x", "sftp://u:hidden@h"],
)
def test_invalid_address_is_rejected_without_its_password(url):
    with pytest.raises(VolumeDriverError) as rejected:
        parse_address(url)
    assert "hidden" not in str(rejected.value)


@pytest.mark.parametrize("owner", ["", "..", "a/b"])
def test_owner_cannot_lead_elsewhere(owner):
    with pytest.raises(VolumeDriverError):
        Share.of({"url": "/mnt", "share": "id", "owner": owner})


@pytest.mark.parametrize(
    ("url", "path"),
    [("s3://b/p/", "b/p/x"), ("s3://b", "b/x"), ("sftp://u@h", "x"), ("sftp://u@h/", "/x"), ("webdav://h/p", "x")],
)
def test_path_in_rclone(url, path):
    assert remote_path(parse_address(url), "x") == f"share:{path}"


def test_new_s3_key_keeps_the_other_settings(tmp_path):
    stored = {"access_key_id": "old", "secret_access_key": "old", "session_token": "old", "region": "eu"}
    secret = gathered("s3://b", stored, access_key_id="new", password_file=BytesIO(b"key\r\n"))
    assert secret == {"access_key_id": "new", "secret_access_key": "key", "region": "eu"}
    assert write_config(tmp_path, parse_address("s3://b"), secret).stat().st_mode & 0o077 == 0
    assert explain("2026/01/01 10:00:00 bad key", secret) == "bad ***"


@pytest.mark.parametrize(
    ("url", "flags", "error"),
    [
        ("nfs://h/x", {"endpoint": "http://h"}, "applies only to s3"),
        ("sftp://u@h", {}, "--known-hosts"),
        ("webdav://h", {"option": ["pass=x"]}, "cannot set pass"),
        ("webdav://h", {"password_file": BytesIO(b"x")}, "name the user"),
        ("webdav://u@h", {"password_file": BytesIO(b"\n")}, "is empty"),
    ],
)
def test_incomplete_credentials_are_rejected(url, flags, error):
    with pytest.raises(click.UsageError, match=error):
        gathered(url, **flags)
