"""`windlass join` waits for what can end by itself, if it is told to."""

import json

import pytest

from tests.support.command_line import run_windlass
from windlass.auth.pki import CertificateAuthority
from windlass.cli.local.api import OTHER_CA
from windlass_cluster.joining import bootstrap, waiting
from windlass_cluster.joining.bootstrap import INFO_PATH, JOIN_PATH, NotYetError, cluster_info

TOKEN = "abcdef.0123456789abcdef"
HASH = "sha256:" + "0" * 64
REFUSED = (0, b"Connection refused")


@pytest.fixture
def join(tmp_path, monkeypatch):
    """Run the command against a server that gives these responses, and then shows a CA with another hash."""
    authority = CertificateAuthority(tmp_path / "pki").certificate_path.read_bytes()
    info = (200, json.dumps(cluster_info("https://127.0.0.1:1", authority)).encode())
    monkeypatch.setattr(waiting, "RETRY_SECONDS", 0)

    def run(responses, *options):
        remaining = iter(responses)
        monkeypatch.setattr(bootstrap, "fetch", lambda *_, **__: next(remaining, info))
        command = ["join", "127.0.0.1:1", "--token", TOKEN, "--ca-cert-hash", HASH, *options]
        result = run_windlass([*command, "--data-dir", str(tmp_path / "data")])
        assert result.exit_code == 1
        return result.output

    return run


def test_by_default_it_fails_at_once(join):
    output = join([REFUSED])
    assert "Connection refused" in output
    assert "waiting" not in output


def test_each_reason_is_printed_once_and_a_wrong_hash_ends_the_wait(join):
    output = join([REFUSED, REFUSED, (503, b"starting"), (404, b"no token yet")], "--wait", "1h")
    *waits, error = output.splitlines()
    assert [line.rpartition(": ")[2] for line in waits] == ["Connection refused", "starting", "no token yet"]
    assert "does not match --ca-cert-hash" in error


def test_the_wait_ends_with_the_last_reason(join):
    output = join(iter(lambda: REFUSED, None), "--wait", "10ms")
    assert output.splitlines()[-1].endswith("Connection refused")


@pytest.mark.parametrize("option", ["--token=abc", "--ca-cert-hash=sha256:0", "--runtime=none-such"])
def test_a_wrong_option_is_rejected_before_the_wait(join, option):
    output = join([REFUSED], "--wait", "1h", option)
    assert "waiting" not in output
    assert option.partition("=")[0].lstrip("-") in output


@pytest.mark.parametrize(
    ("path", "code", "response", "is_passing"),
    [
        (INFO_PATH, 0, "Temporary failure in name resolution", True),
        (INFO_PATH, 0, "CERTIFICATE_VERIFY_FAILED: certificate is not yet valid", True),
        (INFO_PATH, 0, "CERTIFICATE_VERIFY_FAILED: IP address mismatch", False),
        (INFO_PATH, 0, OTHER_CA, False),
        (JOIN_PATH, 401, "the bootstrap token has expired", False),
        (JOIN_PATH, 404, "not found", False),
        (JOIN_PATH, 409, 'nodes "a" already exists', False),
        (JOIN_PATH, 422, "it is the address of node b", True),
    ],
)
def test_which_failures_are_waited_for(path, code, response, is_passing):
    assert isinstance(bootstrap._failure("server", path, code, response.encode()), NotYetError) is is_passing
