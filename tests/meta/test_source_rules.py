"""Modules are named after their job, no handler hides every error, and no further HTTP client appears."""

import ast
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCE = [path for part in ("core", "hostagent", "plugins") for path in sorted((ROOT / part).rglob("*.py"))]
FORBIDDEN_NAMES = {"utils", "helpers", "common", "base", "misc"}
HTTP_LIBRARIES = {
    "requests": ("windlass_network/acme/", "windlass_runtime/docker/sdk", "rollouts/machine/wheels.py"),
    "httptools": ("windlass/client/access/", "windlass/serving/", "/probes", "windlass_runtime/http_upgrade.py"),
    "python_socks": ("windlass/client/socks.py",),
    **dict.fromkeys(("h11", "httpcore", "httpx", "urllib3"), ()),
}
"""Where each may be imported. docs/reference/architecture.md gives the reasons."""


def statements(node):
    """Yield the statements and exception handlers under a node. Skipping expressions makes this faster than ast.walk."""
    for field in ("body", "handlers", "orelse", "finalbody", "cases"):
        for child in getattr(node, field, ()):
            yield child
            yield from statements(child)


@pytest.fixture(scope="module")
def nodes():
    return [(path, node) for path in SOURCE for node in statements(ast.parse(path.read_text()))]


def test_files_are_well_named():
    assert [path for path in SOURCE if FORBIDDEN_NAMES & {path.stem, path.parent.name}] == []


@pytest.mark.long
def test_other_code_uses_aiohttp_or_the_standard_library(nodes):
    imports = [(path, node.module or "") for path, node in nodes if isinstance(node, ast.ImportFrom)]
    imports += [(path, alias.name) for path, node in nodes if isinstance(node, ast.Import) for alias in node.names]
    for path, module in imports:
        places = HTTP_LIBRARIES.get(module.partition(".")[0])
        assert places is None or any(place in str(path) for place in places), f"{path} imports {module}"


@pytest.mark.long
def test_no_error_is_swallowed_without_a_word(nodes):
    silent = [
        f"{path.relative_to(ROOT)}:{node.lineno}"
        for path, node in nodes
        if isinstance(node, ast.ExceptHandler)
        and (node.type is None or getattr(node.type, "id", "") in ("Exception", "BaseException"))
        and all(isinstance(statement, ast.Pass | ast.Continue) for statement in node.body)
    ]
    assert silent == []
