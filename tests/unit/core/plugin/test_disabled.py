"""How plugins' commands are found, and how `[plugins] disabled` turns off commands, routes and middleware."""

import pytest

from tests.support.api_server import serving
from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.config import PLUGINS_VARIABLE
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster

COMMAND = """
import click
from windlass import hookimpl
from windlass.commands import plugin_options

@click.command()
@plugin_options("waving")
def wave(config):
    click.echo(config)

register_commands = hookimpl(lambda: [wave])
"""
PLUGIN = """
from windlass import DriverRegistration, hookimpl

class Page:
    async def on_get(self, req, resp):
        resp.text = "page"

class Stamp:
    async def process_response(self, req, resp, resource, succeeded):
        resp.set_header("stamp", "1")

register_routes = hookimpl(lambda: [DriverRegistration("page", lambda _: {"/page": Page()})])
register_middleware = hookimpl(lambda: [DriverRegistration("stamp", lambda _: Stamp())])
"""


def test_a_disabled_command_is_hidden_and_does_not_run(tmp_path, monkeypatch):
    config = tmp_path / "windlass.toml"
    config.write_text("[plugins]\ndisabled = ['commands/explain']")
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))
    assert "\n  explain " in run_windlass(["--help"]).output
    for option in (["--config", str(config)], [f"--config={config}"]):
        with pytest.raises(ConfigError, match="commands/explain is in"):
            run_windlass(["explain", "pod", "web", *option], raises=True)
    Cluster("sqlite", "hollow", 6443, "n1", "127.0.0.1", "10.244.0.0/24", config=str(config)).save(DataDir(tmp_path))
    assert "\n  explain " not in run_windlass(["--help"]).output
    with pytest.raises(ConfigError, match="commands/explain is in"):
        run_windlass(["explain", "--help"], raises=True)


def test_the_command_of_a_single_file_plugin_is_found(tmp_path, monkeypatch):
    (tmp_path / "waving.py").write_text(COMMAND)
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))
    monkeypatch.setenv(PLUGINS_VARIABLE, "")
    assert "No such command" in run_windlass(["wave"]).output
    assert run_windlass(["wave", "--plugins-dir", str(tmp_path)]).stdout == "{}\n"
    monkeypatch.setenv(PLUGINS_VARIABLE, "")
    cluster = Cluster("sqlite", "hollow", 6443, "n1", "127.0.0.1", "10.244.0.0/24", plugins_dirs=str(tmp_path))
    cluster.save(DataDir(tmp_path))
    assert run_windlass(["wave"]).stdout == "{}\n"


@pytest.mark.parametrize(("name", "status", "stamp"), [("routes/page", 404, "1"), ("middleware/stamp", 200, None)])
async def test_a_route_or_middleware_is_disabled_alone(tmp_path, name, status, stamp):
    (tmp_path / "pages.py").write_text(PLUGIN)
    config = tmp_path / "windlass.toml"
    config.write_text(f"[plugins]\ndirectories = ['{tmp_path}']\ndisabled = ['{name}']")
    async with serving(tmp_path / "data", "memory", config) as server:
        response = await server.call("GET", "/page")
    assert (response.status, response.headers.get("stamp")) == (status, stamp)
