"""`windlass join` takes its secrets from files."""

from pathlib import Path

import pytest

from tests.support.command_line import run_windlass
from windlass_cluster.joining.bootstrap import JoinError, Joining

TOKEN = "abcdef.0123456789abcdef"


def join(tmp_path: Path, *options: str) -> tuple[int, str]:
    command = ["join", "127.0.0.1:1", "--ca-cert-hash", "sha256:0", "--data-dir", str(tmp_path / "data")]
    result = run_windlass([*command, *options])
    return result.exit_code, result.output


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_token_is_read_from_its_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, encoding: str) -> None:
    def with_endorsed_ca(joining: Joining) -> None:
        raise JoinError(f"got <{joining.token}>")

    monkeypatch.setattr(Joining, "with_endorsed_ca", with_endorsed_ca)
    (tmp_path / "token").write_text(f"{TOKEN}\r\n", encoding)
    assert f"got <{TOKEN}>" in join(tmp_path, "--token-file", str(tmp_path / "token"))[1]


@pytest.mark.parametrize("option", ["--token-file", "--certificate-key-file"])
@pytest.mark.parametrize("content", [None, b"", b"hush hush", b"hush\xff", b"hush\0", b"hush" * 2000], ids=range(6))
def test_unusable_file_is_named_but_not_quoted(tmp_path: Path, option: str, content: bytes | None) -> None:
    path = tmp_path / "secret"
    if content is not None:
        path.write_bytes(content)
    code, output = join(tmp_path, option, str(path))
    assert code == 2
    assert str(path) in output
    assert "hush" not in output


def test_token_is_given_exactly_once(tmp_path: Path) -> None:
    (tmp_path / "token").write_text(TOKEN)
    assert "Missing option '--token'" in join(tmp_path)[1]
    assert "cannot be combined" in join(tmp_path, "--token", TOKEN, "--token-file", str(tmp_path / "token"))[1]


def test_certificate_key_file_needs_control_plane(tmp_path: Path) -> None:
    (tmp_path / "key").write_text("00ff\n")
    assert "go together" in join(tmp_path, "--token", TOKEN, "--certificate-key-file", str(tmp_path / "key"))[1]
