"""What the controller uses of an nginx depends on its version and its modules."""

from pathlib import Path

import pytest

from tests.support.ingresses import ingress, plan
from windlass import ConfigError
from windlass.clock import SystemClock
from windlass.plugin.hostfs.packages import install_hint
from windlass_network.ingress.config.main import render
from windlass_network.ingress.listen import Listen
from windlass_network.ingress.nginx import LUA_MODULES, Nginx, inspect_build


def installed(directory, version, arguments=""):
    for name in LUA_MODULES:
        (directory / name).touch()
    program = directory / "nginx"
    report = f"nginx version: nginx/{version} (Ubuntu)\nconfigure arguments: --modules-path={directory} {arguments}"
    program.write_text(f"#!/bin/sh\necho '{report}' >&2\n")
    program.chmod(0o755)
    return str(program)


@pytest.mark.parametrize(
    ("version", "is_recent"), [("1.18.0", False), ("1.19.4", False), ("1.19.5", True), ("1.22.1", True)]
)
def test_an_old_nginx_runs_without_the_log_option_and_without_lua(tmp_path, version, is_recent):
    build = inspect_build(installed(tmp_path, version))
    assert ("-e" in build.log_options, bool(build.lua_modules)) == (is_recent, is_recent)


async def test_an_old_nginx_is_not_given_the_log_option(tmp_path):
    program = installed(tmp_path, "1.18.0")
    with Path(program).open("a") as script:
        script.write('case " $* " in *" -e "*) exit 1;; esac\n')
    assert await Nginx(tmp_path / "prefix", SystemClock(), program=program).test("") == ""


def test_a_build_without_a_needed_module_is_rejected_with_the_package_to_install(tmp_path):
    program = installed(tmp_path, "1.18.0", "--without-http_browser_module --without-http_geo_module")
    with pytest.raises(ConfigError, match=f"lacks the modules geo; {install_hint('nginx-core')}"):
        inspect_build(program)


@pytest.mark.parametrize(("version", "is_new"), [("1.18.0", False), ("1.25.0", False), ("1.25.1", True)])
def test_http2_is_enabled_in_the_syntax_of_the_installed_version(tmp_path, version, is_new):
    nginx = Nginx(tmp_path / "prefix", SystemClock(), program=installed(tmp_path, version))
    secured = plan(ingress(tls=[{"secretName": "tls"}]))
    text = render(secured, Listen(), http2_directive=nginx.has_http2_directive)
    assert ("http2 on;" in text) is is_new
    assert ("ssl http2" in text) is not is_new
