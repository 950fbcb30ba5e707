"""The example of docs/start/installation.md, without a package index: the libraries are those of the tests."""

import os
import sys
import sysconfig

import pytest
from packaging.requirements import Requirement

from tests.support.environments import windlass_wheel
from tests.support.manual import Shell
from tests.support.repository import ROOT, declared_dependencies


@pytest.mark.long
def test_uv_installs_the_command(tmp_path):
    (tmp_path / "excluded.txt").write_text("".join(f"{Requirement(line).name}\n" for line in declared_dependencies()))
    environment = os.environ | {
        "UV_OFFLINE": "1",
        "UV_EXCLUDE": str(tmp_path / "excluded.txt"),
        "UV_CACHE_DIR": str(tmp_path / "cache"),
    }
    replacements = {
        "/opt/uv-tools": str(tmp_path / "tools"),
        "--python /usr/local/bin/python3.14": f"--python {sys._base_executable}",
        "=/usr/local/bin": f"={tmp_path}/bin PATH={tmp_path}/bin:$PATH",
        "constraints.txt": str(ROOT / "constraints.txt"),
        "--compile-bytecode .": str(windlass_wheel(tmp_path)),
        "$ windlass version": f"$ PYTHONPATH={sysconfig.get_path('purelib')} windlass version",
    }
    shell = Shell(environment, tmp_path, replacements, varying=(r"\d+\.\d+\.\d+\S*(?: \(commit \w+\))?",))
    shell.follow_example("start/installation.md")
    assert (tmp_path / "bin/windlass").resolve() == tmp_path / "tools/windlass-orchestrator/bin/windlass"
