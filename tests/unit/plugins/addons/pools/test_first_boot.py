"""What a new machine runs."""

import subprocess

import pytest
import yaml

from windlass_cluster.join_tokens import JoinToken
from windlass_pools import first_boot

TOKEN = JoinToken("abcdef", ("windlass", "join", "https://192.0.2.1:6443"), "abcdef.0123456789abcdef")
SPEC = {"joinTimeoutSeconds": 90, "joinOptions": ["--config", "/etc/my $HOME.toml"]}
JOIN = ["join", "https://192.0.2.1:6443", "--node-name", "m", "--wait", "90s", "--config", "/etc/my $HOME.toml"]


def test_the_script_joins_with_a_token_file_and_removes_it(tmp_path, monkeypatch):
    file = tmp_path / "token"
    monkeypatch.setattr(first_boot, "TOKEN_FILE", str(file))
    shebang, script = first_boot.new_machine("m", SPEC, TOKEN).script.split("\n", 1)
    program = f'windlass() {{ printf "%s\\n" "$@"; [ "$1" != join ] || cat {file}; }}\n'
    printed = subprocess.run([shebang[2:], "-c", program + script], capture_output=True, text=True, check=True).stdout
    assert printed.splitlines() == [*JOIN, "--token-file", str(file), TOKEN.value, "service", "install"]
    assert not file.exists()


@pytest.mark.parametrize(("status", "verbs"), [(0, ["join", "service"]), (3, ["join"])])
def test_cloud_init_stops_after_a_failed_join_and_removes_the_token(tmp_path, monkeypatch, status, verbs):
    file = tmp_path / "token"
    monkeypatch.setattr(first_boot, "TOKEN_FILE", str(file))
    machine = first_boot.new_machine("m", SPEC, TOKEN)
    config = yaml.safe_load(machine.user_data)
    assert machine.user_data.startswith("#cloud-config\n")
    assert config["write_files"] == [{"path": str(file), "permissions": "0600", "content": TOKEN.value}]
    file.write_text(TOKEN.value)
    program = f'windlass() {{ echo "$1"; [ "$1" != join ] || return {status}; }}'
    done = subprocess.run(["sh", "-c", "\n".join([program, *config["runcmd"]])], capture_output=True, check=False)
    assert (done.returncode, done.stdout.decode().split()) == (status, verbs)
    assert not file.exists()


def test_a_logged_machine_shows_no_token():
    assert TOKEN.value not in repr([first_boot.new_machine("m", SPEC, TOKEN), TOKEN])
