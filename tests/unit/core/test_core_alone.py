"""The core needs none of the plugins, and only the dependencies that it declares."""

import ast
import re
import subprocess
import sys
import tomllib
from importlib import metadata
from itertools import chain

import pytest

from tests.support.repository import ROOT
from windlass.errors import ConfigError
from windlass.testing.cluster import parts

WITH_NUMPY = {"plugin/interfaces/arrays.py": {"numpy"}, "plugin/interfaces/per_node.py": {"numpy"}}
FOR_TYPE_CHECKERS = {"typed/mypy_plugin.py": {"mypy"}}
IMPORT = re.compile(r"^ *(?:import (\w+)[\w.]*(?: as \w+)?(?:  #.*)?$|from (\w+)[\w.]* import )", re.MULTILINE)


def test_the_core_imports_only_what_it_declares():
    project = tomllib.loads((ROOT / "core/pyproject.toml").read_text())["project"]
    allowed = {"windlass", *sys.stdlib_module_names}
    for requirement in chain(project["dependencies"], *project.get("optional-dependencies", {}).values()):
        files = metadata.files(re.match(r"[\w-]+", requirement)[0])
        allowed |= {file.parts[0].partition(".")[0] for file in files}
    package, undeclared = ROOT / "core/windlass", {}
    for path in package.rglob("*.py"):
        name, source = path.relative_to(package).as_posix(), path.read_text()
        if not name.startswith("testing/") and {a or b for a, b in IMPORT.findall(source)} - allowed:
            undeclared[name] = imported_packages(source) - allowed
    assert {name: packages for name, packages in undeclared.items() if packages} == WITH_NUMPY | FOR_TYPE_CHECKERS


def imported_packages(source):
    """Parse a module that the regular expression suspects, because that also matches examples in docstrings."""
    nodes = list(ast.walk(ast.parse(source)))
    names = [alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names]
    names += [node.module for node in nodes if isinstance(node, ast.ImportFrom)]
    return {name.partition(".")[0] for name in names}


def test_the_schedulers_types_import_without_numpy():
    code = "import sys; sys.modules['numpy'] = None; import windlass.plugin.interfaces.per_node"
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, check=False).stderr == b""


def test_a_test_cluster_with_nodes_reports_that_it_needs_the_whole(windlass_cluster_factory, monkeypatch):
    monkeypatch.setattr(parts, "_own_entry_points", metadata.EntryPoints)
    with pytest.raises(ConfigError, match=r"pass nodes=0.* needs a full installation of Windlass"):
        windlass_cluster_factory()
