"""The rclone that a node accepts, and the configuration that it gets for a share."""

import os
from dataclasses import replace

import pytest

from windlass_storage.remote.rclone import host_keys
from windlass_storage.remote.rclone.files import remote_environment, require_rclone
from windlass_storage.remote.rclone.version import find_rclone
from windlass_storage.remote.share import Share, parse_address
from windlass_storage.remote.worker.layout import ShareError

KEYS = {"access_key_id": "id", "secret_access_key": "key"}
BUCKET = parse_address("s3://bucket/prefix")
HASHED = "|1|AAAAAAAAAAAAAAAAAAAAAAAAAAA=|JQMDBiESzGWvJguZIwfXt2CMCog="
"""`[nas]:2222`"""


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Return a function that installs a program which prints a version."""
    monkeypatch.setenv("PATH", str(tmp_path))
    program = tmp_path / "rclone"

    def install(output, modified=1):
        program.write_text(f"#!/bin/sh\necho run >>{tmp_path}/runs\necho '{output}'\n")
        program.chmod(0o755)
        os.utime(program, (modified, modified))
        return program

    return install


def options_of(directory, address, secret):
    variables = remote_environment(directory, address, secret)
    assert variables.pop("RCLONE_CONFIG") == "/dev/null"
    return {name.removeprefix("RCLONE_CONFIG_SHARE_").lower(): value for name, value in variables.items()}


@pytest.mark.parametrize(
    ("output", "version"),
    [
        ("rclone v1.60.1-DEV\n- os/version: debian 12.1", (1, 60)),
        ("rclone v1.74.0-beta.9512.0a1b2c3d4", (1, 74)),
        ("rclone 1.100.0", (1, 100)),
        ("rclone v2.0", (2, 0)),
        ("rclone nightly\n- go/version: go1.25.1", (1, 60)),
    ],
)
def test_version_is_read(install, output, version):
    install(output)
    assert find_rclone().version == version


def test_old_rclone_is_rejected_until_it_is_upgraded(install, tmp_path):
    program = install("rclone v1.53.3-DEV")
    for _ in range(2):
        with pytest.raises(ShareError, match=r"is rclone 1\.53, but 1\.60 or later .* https://rclone\.org/downloads/"):
            require_rclone()
    assert (tmp_path / "runs").read_text() == "run\n"
    install("rclone v1.73.3", modified=2)
    assert require_rclone() == str(program)


def test_snap_is_rejected(install, tmp_path):
    program = install("rclone v1.73.3")
    program.rename(tmp_path / "snap")
    program.symlink_to("snap")
    with pytest.raises(ShareError, match="snap remove rclone"):
        require_rclone()


def test_program_that_fails_is_rejected(install):
    install("").write_text("#!/bin/sh\necho broken >&2\nexit 3\n")
    with pytest.raises(ShareError, match=r"exited with 3 \(broken\)"):
        require_rclone()


def test_s3_keeps_file_names_and_never_uses_the_identity_of_the_node(install, tmp_path):
    install("rclone v1.73.3")
    options = options_of(tmp_path, BUCKET, KEYS)
    assert set(options["encoding"].split(",")) == {"Ctl", "Del", "Dot", "Slash"}
    assert options["env_auth"] == "false"


@pytest.mark.parametrize(("version", "no_head"), [("1.60.1", "true"), ("1.61.0", None)])
def test_upload_is_not_requested_by_its_version_id(install, tmp_path, version, no_head):
    install(f"rclone v{version}")
    assert options_of(tmp_path, BUCKET, KEYS).get("no_head") == no_head


@pytest.mark.parametrize(
    ("address", "secret", "error"),
    [
        (BUCKET, {}, "was not contacted"),
        (BUCKET, Share("s3://bucket", "id", "ours").location(), "was not contacted"),
        (BUCKET, {"region": "eu"}, "lacks the server's endpoint"),
        (BUCKET, {**KEYS, "provider": "Other"}, "lacks the server's endpoint"),
        (replace(BUCKET, needs_endpoint=True), KEYS, "lacks the server's endpoint"),
        (parse_address("webdav://app@nas"), {}, "was not contacted"),
        (parse_address("sftp://app@nas"), {"pass": "word"}, "lacks the server's keys"),
        (BUCKET, {**KEYS, "region": "a\nb"}, "line break"),
    ],
)
def test_incomplete_secret_starts_no_rclone(install, tmp_path, address, secret, error):
    install("rclone v1.73.3")
    with pytest.raises(ShareError, match=error):
        remote_environment(tmp_path, address, secret)
    assert not (tmp_path / "runs").exists()


@pytest.mark.parametrize(
    ("address", "secret"),
    [
        (BUCKET, {**KEYS, "provider": "AWS"}),
        (replace(BUCKET, needs_endpoint=True), {**KEYS, "endpoint": ""}),
        (parse_address("webdav://nas"), {}),
    ],
)
def test_amazon_and_anonymous_webdav_are_accepted(install, tmp_path, address, secret):
    install("rclone v1.73.3")
    assert options_of(tmp_path, address, secret).items() >= secret.items()


@pytest.mark.parametrize(
    ("url", "known_hosts", "algorithms"),
    [
        ("sftp://u@nas", "nas,192.0.2.6 ssh-ed25519 A\nother ssh-rsa B", "ssh-ed25519"),
        ("sftp://u@nas:22", "# nas ssh-ed25519 A\nn?s ssh-rsa B", "rsa-sha2-512 rsa-sha2-256 ssh-rsa"),
        ("sftp://u@nas:2222", "nas ssh-rsa B\n[nas]:2222 ssh-ed25519 A", "ssh-ed25519"),
        ("sftp://u@nas:2222", f"|1|?|? ssh-rsa B\n{HASHED} ssh-ed25519 A", "ssh-ed25519"),
        ("sftp://u@[2001:db8::1]:2222", "[2001:db8::1]:2222 ssh-ed25519 A", "ssh-ed25519"),
        ("sftp://u@nas", "*,!nas ssh-ed25519 A", ""),
        ("sftp://u@nas", "nas ssh-ed25519 A\n@revoked * ssh-ed25519 A", ""),
        ("sftp://u@nas", "nas ssh-ed25519 A\n@cert-authority * ssh-ed25519 B", ""),
    ],
)
def test_only_the_types_of_the_known_keys_are_requested(url, known_hosts, algorithms):
    assert host_keys.algorithms(parse_address(url), known_hosts) == algorithms
