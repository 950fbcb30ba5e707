"""The addresses and credentials of `windlass storage add`."""

from io import BytesIO
from pathlib import Path

import click
import pytest

from tests.support import fake_sops
from windlass import VolumeDriverError
from windlass_storage.remote.credentials import SCHEMES_OF_FLAGS, gather
from windlass_storage.remote.rclone.files import explain, remote_path
from windlass_storage.remote.share import LOCATION, Share, parse_address


def gathered(url, stored=None, **flags):
    flags = {**dict.fromkeys(SCHEMES_OF_FLAGS, ()), **flags}
    return gather(parse_address(url), flags, stored or {}, is_new=stored is None)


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


def test_an_encrypted_password_file_is_decrypted(tmp_path, monkeypatch):
    fake_sops.install(tmp_path / "bin", monkeypatch)
    file = BytesIO(fake_sops.binary_file("key\n").encode())
    assert gathered("s3://b", access_key_id="id", password_file=file)["secret_access_key"] == "key"


def test_new_s3_key_keeps_the_other_settings():
    stored = {"access_key_id": "old", "secret_access_key": "old", "session_token": "old", "region": "eu"}
    secret = gathered("s3://b", stored, access_key_id="new", password_file=BytesIO(b"key\r\n"))
    assert secret == {"access_key_id": "new", "secret_access_key": "key", "region": "eu"}
    assert explain("2026/01/01 10:00:00 bad key", secret) == "bad ***"


@pytest.mark.parametrize(
    ("url", "flags", "error"),
    [
        ("nfs://h/x", {"endpoint": "http://h"}, "applies only to s3"),
        ("sftp://u@h", {}, "--known-hosts; `ssh-keyscan h`"),
        ("sftp://u@[::1]:2222", {}, "`ssh-keyscan -p 2222 ::1`"),
        ("s3://b", {"stored": {}, "access_key_id": "id"}, "Secret is lost"),
        ("webdav://h", {"option": ["pass=x"]}, "cannot set pass"),
        ("webdav://h", {"password_file": BytesIO(b"x")}, "name the user"),
        ("webdav://u@h", {"password_file": BytesIO(b"\n")}, "is empty"),
    ],
)
def test_incomplete_credentials_are_rejected(url, flags, error):
    with pytest.raises(click.UsageError, match=error):
        gathered(url, **flags)


@pytest.mark.parametrize("flag", ["password_file", "key_file", "known_hosts"])
def test_endless_file_is_rejected(flag):
    with Path("/dev/zero").open("rb") as file, pytest.raises(click.UsageError, match="is larger than"):
        gathered("sftp://u@h", {"known_hosts_file": "keys"}, **{flag: file})


@pytest.fixture
def aws(monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "id")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "key")
    monkeypatch.setenv("AWS_ENDPOINT_URL", "https://any.example")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "default")
    return monkeypatch


def server_of(secret):
    return secret.get("endpoint"), secret.get("region")


@pytest.mark.usefixtures("aws")
def test_the_default_server_is_amazons_whatever_the_environment(capsys):
    assert server_of(gathered("s3://b")) == (None, None)
    assert "to use $AWS_ENDPOINT_URL, pass --aws-environment" in capsys.readouterr().err


def test_environment_chooses_the_server_of_a_new_class(aws, capsys):
    assert server_of(gathered("s3://b", aws_environment=True)) == ("https://any.example", "default")
    assert "https://any.example from $AWS_ENDPOINT_URL" in capsys.readouterr().err
    aws.setenv("AWS_ENDPOINT_URL_S3", "https://s3.example")
    aws.setenv("AWS_REGION", "eu")
    assert server_of(gathered("s3://b", aws_environment=True)) == ("https://s3.example", "eu")
    aws.setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true")
    assert server_of(gathered("s3://b", aws_environment=True)) == (None, "eu")


@pytest.mark.usefixtures("aws")
def test_flags_win_over_the_environment():
    assert server_of(gathered("s3://b", endpoint="http://h", option=["region=r"], aws_environment=True)) == (
        "http://h",
        "r",
    )
    assert server_of(gathered("s3://b", option=["endpoint=http://h"], aws_environment=True)) == ("http://h", "default")


@pytest.mark.usefixtures("aws")
@pytest.mark.parametrize("server", [{}, {"endpoint": "http://h", "region": "r"}])
def test_environment_does_not_redirect_an_existing_class(server, capsys):
    assert server_of(gathered("s3://b", {"access_key_id": "id", **server}, aws_environment=True)) == server_of(server)
    assert "$AWS_ENDPOINT_URL is ignored" in capsys.readouterr().err


@pytest.mark.usefixtures("aws")
def test_empty_endpoint_declares_amazon():
    secret = gathered("s3://b", {"endpoint": "http://h", "provider": "Other"}, option=["endpoint="])
    assert secret == {"endpoint": "", "access_key_id": "id", "secret_access_key": "key"}


def test_session_token_gets_a_warning(aws, capsys):
    gathered("s3://b")
    assert "expires" not in capsys.readouterr().err
    aws.setenv("AWS_SESSION_TOKEN", "token")
    assert gathered("s3://b")["session_token"] == "token"
    assert "session token, which expires" in capsys.readouterr().err


def test_secret_relocates_only_its_own_share():
    old = Share("nfs://old/x", "id", "ours", "vers=3")
    new = Share("nfs://new/y", "id", "ours")
    assert old.according_to(new.location()) == new
    assert old.according_to(Share("nfs://new/y", "other", "ours").location()) == old
    with pytest.raises(VolumeDriverError, match="is damaged"):
        old.according_to({LOCATION: "[]"})
