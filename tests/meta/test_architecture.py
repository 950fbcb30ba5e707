"""The architecture page matches the import linter and the source tree."""

import ast
import re
from graphlib import TopologicalSorter
from pathlib import Path

import grimp

from tests.meta.import_contracts import PACKAGES, read_contracts
from windlass.plugin.loading.dependencies import ESSENTIAL
from windlass.registry.plugin import register_kinds

ROOT = Path(__file__).parents[2]
PACKAGE_FILES = [f"{part}/windlass*/__init__.py" for part in ("core", "hostagent", "plugins/*", "plugins/addons/*")]
ROW = re.compile(r"^\| (\d+) \| ((?:`\w+`(?:, )?)+) \|", re.MULTILINE)


def test_the_page_and_the_linter_have_the_same_layers():
    contracts = read_contracts()
    held = next(contract["layers"] for contract in contracts if contract["name"].startswith("core's layers"))
    rows = ROW.findall((ROOT / "docs/reference/architecture.md").read_text())
    assert [number for number, _ in rows] == [str(number) for number in range(len(held), 0, -1)]
    assert [set(re.findall(r"\w+", rooms)) for _, rooms in rows] == [
        set(re.findall(r"windlass\.(\w+)", layer)) for layer in held
    ]


def test_the_page_names_the_essential_plugins_and_kinds():
    section = (
        (ROOT / "docs/reference/architecture.md").read_text().partition("## What is essential")[2].partition("\n## ")[0]
    )
    rows = dict(re.findall(r"^\| `([\w-]+)` \| (.*) \|$", section, re.MULTILINE))
    assert rows.keys() == set(ESSENTIAL)
    assert set(re.findall(r"[A-Z]\w+", rows["windlass-kinds"])) == {kind.kind for kind in register_kinds()}


def test_modules_form_no_import_cycle():
    """The graph includes imports inside functions and under TYPE_CHECKING."""
    graph = grimp.build_graph(*PACKAGES, cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    assert len(list(TopologicalSorter(imports).static_order())) == len(imports)  # a CycleError names the modules


def test_the_page_and_the_linter_have_every_package():
    found = {path.parent.name for pattern in PACKAGE_FILES for path in ROOT.glob(pattern)}
    add_ons = {f"windlass_{path.parent.name}" for path in ROOT.glob("plugins/addons/*/pyproject.toml")}
    assert (
        set(re.findall(r"`(windlass(?:_[a-z]+)?)`", (ROOT / "docs/reference/architecture.md").read_text()))
        == found - add_ons
    )
    layers = read_contracts()[0]["layers"]
    assert set(re.findall(r"\w+", " ".join(layers))) == set(PACKAGES)


def test_a_package_docstring_names_only_files_that_exist():
    packages = [path.parent for pattern in PACKAGE_FILES for path in ROOT.glob(pattern)]
    roots = [ROOT, ROOT / "core/windlass", *(package.parent for package in packages)]
    missing = []
    for path in (path for package in packages for path in package.rglob("__init__.py")):
        names = re.findall(r"`([\w/]+\.py)`", ast.get_docstring(ast.parse(path.read_text())) or "")
        folders = [*path.parent.iterdir(), *path.parents, *roots]
        missing += [(path, name) for name in names if not any((folder / name).exists() for folder in folders)]
    assert missing == []
