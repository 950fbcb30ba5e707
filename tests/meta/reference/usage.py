"""Find which public names the guides, templates, examples and extensions use, and a short example of each."""

import ast
import re
import textwrap
from collections import defaultdict
from functools import cache
from pathlib import Path
from string import Template

from tests.meta.import_contracts import EXTENSIONS

ROOT = Path(__file__).parents[3]
GENERATED = ("plugin_types.md", "plugin_hooks.md")
BLOCK = re.compile(r"^```python\n(.*?)^```$", re.MULTILINE | re.DOTALL)
TEMPLATE_WORDS = {"name": "mine", "package": "windlass_mine", "class": "Mine"}
MODULE_PACKAGES = ("windlass.plugin.hostfs", "windlass_hostlib.hostnet")
"""Code imports whole modules from these, as in `from windlass.plugin.hostfs import trees`."""
MAX_EXAMPLE_LINES = 12
MISTAKE = "# wrong:"
"""Marks a block of a guide that shows a mistake, and so is no example."""


def guides():
    return [path for path in sorted(ROOT.glob("docs/*/*.md")) if path.name not in GENERATED]


def link_to(guide):
    """Return a link from a page of the reference."""
    name = guide.relative_to(ROOT / "docs")
    return f"[{name}](../{name})"


def sources():
    """Yield (where, source) for the code that users read: first the guides, then the templates, then the examples."""
    for path in guides():
        yield from ((link_to(path), block) for block in BLOCK.findall(path.read_text()) if MISTAKE not in block)
    for path in sorted(ROOT.glob("core/windlass/cli/templates/*/*.py.tmpl")):
        source = Template(path.read_text()).safe_substitute(TEMPLATE_WORDS)
        yield f"`windlass plugins new --type {path.parent.name}`", source
    for path in sorted(ROOT.glob("examples/**/*.py"), key=lambda path: ("plugins" not in path.parts, path)):
        if "build" not in path.parts:
            yield f"`{path.relative_to(ROOT)}`", path.read_text()


def _imported(tree):
    """Return (module, name) by the expression that refers to it."""
    found = {}
    modules = {"windlass": "windlass"}
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and node.module in MODULE_PACKAGES:
            modules |= {alias.asname or alias.name: f"{node.module}.{alias.name}" for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and (node.module or "").startswith("windlass"):
            found |= {alias.asname or alias.name: (node.module, alias.name) for alias in node.names}
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and getattr(node.value, "id", "") in modules:
            found[ast.unparse(node)] = (modules[node.value.id], node.attr)
    return found


def _excerpts(tree, source):
    """Yield each short statement: a whole function or class if it is short enough, else those inside it."""
    lines = source.split("\n")
    for node in ast.walk(tree):
        if isinstance(node, ast.stmt) and not isinstance(node, ast.Import | ast.ImportFrom):
            first = min(one.lineno for one in (node, *getattr(node, "decorator_list", ())))
            if node.end_lineno - first < MAX_EXAMPLE_LINES:
                used = {ast.unparse(one) for one in ast.walk(node) if isinstance(one, ast.Name | ast.Attribute)}
                yield used, textwrap.dedent("\n".join(lines[first - 1 : node.end_lineno]))


@cache
def examples():
    """Return (where, excerpt) for each use of a (module, name). The excerpt is '' if none is short and simple."""
    found = defaultdict(list)
    for where, source in sources():
        tree = ast.parse(source)
        excerpts = list(_excerpts(tree, source))
        for expression, name in _imported(tree).items():
            excerpt = next((text for used, text in excerpts if expression in used), "")
            found[name].append((where, excerpt))
    for extension in EXTENSIONS:
        for path in sorted(ROOT.glob(f"plugins/addons/*/{extension}/**/*.py")):
            for name in _imported(ast.parse(path.read_text())).values():
                found[name].append((f"the extension `{extension}`", ""))
    return dict(found)


@cache
def linked_anchors():
    """Return the first guide that links to each entry of the plugin API."""
    links = (
        (anchor, link_to(path))
        for path in reversed(guides())
        for anchor in re.findall(r"plugin_types\.md#([\w-]+)", path.read_text())
    )
    return dict(links)
