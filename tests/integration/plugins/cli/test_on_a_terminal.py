"""What the commands for applications do differently on a terminal."""
# ruff: noqa: F811 - the fixture `user` is imported

import json
import re

import pytest
import yaml

from tests.support.command_line import run_windlass
from tests.support.terminal import CTRL_C, on_terminal
from tests.unit.plugins.cli.commands.conftest import user  # noqa: F401

pytestmark = pytest.mark.long
TITLE = "\x1b]0;title\x07"


def screen(user, line, *replies, **options):
    return on_terminal(f"-n {user.namespace} {line}", *replies, fresh=True, **options).screen


def test_results_and_differences_have_colours_and_values_are_escaped(user, tmp_path):
    file = tmp_path / "map.json"
    file.write_text(
        json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"a": TITLE}})
    )
    assert "\x1b[32m+kind: ConfigMap\x1b[0m\n" in screen(user, f"diff -f {file}")
    assert screen(user, f"apply -f {file}") == "configmap/c \x1b[32mcreated\x1b[0m\n"
    assert screen(user, "get configmap c -o jsonpath={.data.a}") == "\\x1b]0;title\\x07"
    assert user.ok("get configmap c -o jsonpath={.data.a}") == TITLE


def test_a_diagnosis_has_colours(user):
    assert "\x1b[32mNo problems found" in screen(user, "why")


def test_a_program_in_a_container_controls_the_terminal(user):
    user.run_pod("web", annotations={"hollow.windlass.dev/exec-output": TITLE})
    assert screen(user, "exec web -- draw").endswith(TITLE)
    assert "-t is ignored" in screen(user, "exec -it web -- draw", redirect=["stdin"])


def test_a_shell_needs_a_terminal(user):
    assert "--shell needs a terminal" in screen(user, "run --image busybox --shell", redirect=["stdin"])


def test_the_lines_of_a_run_have_colours(user):
    assert "\x1b[33mhint:\x1b[0m" in screen(user, "run --image busybox --detach true")


def test_compose_logs_have_colours_unless_they_are_turned_off(user, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "compose.yaml").write_text("services: {web: {image: web}}")
    started = run_windlass(f"compose -n {user.namespace} up -d")
    assert started.exit_code == 0, started.output
    (pod,) = user.cluster.list("pods", user.namespace)
    user.cluster.write_log(pod["metadata"]["name"], "listening", namespace=user.namespace)
    assert screen(user, "compose logs").startswith("\x1b[36mweb")
    for line in ("--ansi never logs", "--no-ansi logs", "logs --no-color"):
        assert screen(user, f"compose {line}").startswith("web")


def test_enter_prints_another_link_to_the_dashboard(user):
    session = on_terminal("dashboard --no-browser", ("Press Enter", "\n"), ("http://", CTRL_C), fresh=True)
    assert len(set(re.findall(r"    (http://\S+)", session.screen))) == 2
    assert session.exit_code == 0


def test_a_credential_plugin_can_ask(user, tmp_path):
    plugin = {
        "apiVersion": "client.authentication.k8s.io/v1",
        "interactiveMode": "Always",
        "command": "sh",
        "args": ["-c", "echo Code: >&2; read code; exit $code"],
    }
    config = yaml.safe_load(user.cluster.kubeconfig.read_text())
    config["users"][0]["user"] = {"exec": plugin}
    file = tmp_path / "kubeconfig"
    file.write_text(json.dumps(config))
    assert "failed with exit code 42" in screen(user, f"get pods --kubeconfig {file}", ("Code:", "42\n"))
