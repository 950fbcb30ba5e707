"""docs/reference/extension_points.md has every hook, with public names and an example that implements it."""

import re
from importlib import import_module

import pytest

from tests.meta.reference import public_types
from tests.meta.reference.markdown import anchor
from tests.support.repository import ROOT
from windlass.plugin.building import CONTEXTS
from windlass.plugin.introspection import SPECS

PAGE = (ROOT / "docs/reference/extension_points.md").read_text(encoding="utf-8")
ROWS = re.findall(r"^\| [^|]+ \| \[`(\w+)`\]\(\S+\) \| ([^|]+) \| ([^|]+) \|$", PAGE, re.MULTILINE)


def test_every_hook_has_one_row():
    paths = [*ROOT.glob("plugins/addons/*/*/hooks.py"), *ROOT.glob("plugins/addons/*/*/provider.py")]
    sources = (path.read_text(encoding="utf-8") for path in paths)
    of_addons = [hook for source in sources for hook in re.findall(r"^@hookspec.*\ndef (\w+)", source, re.MULTILINE)]
    assert "register_dashboard_pages" in of_addons
    assert sorted(row[0] for row in ROWS) == sorted([*SPECS, *of_addons])


@pytest.mark.parametrize(("hook", "names"), [row[:2] for row in ROWS], ids=[row[0] for row in ROWS])
def test_the_names_are_public(hook, names):
    modules = {anchor(public_types.title(*home)): home[0] for home in public_types.homes().values()}
    modules["diagnosis-checks"] = "windlass_diagnosis"
    modules["the-dns-provider-interface"] = "windlass_dns"
    modules |= dict.fromkeys(["register-it", "implement-three-methods"], "windlass_pools")
    links = dict(re.findall(r"\[`(\w+)`\]\([\w./]+\.md#([\w-]+)\)", names))
    assert len(links) == names.count("`") // 2
    assert hook not in CONTEXTS or CONTEXTS[hook].__name__ in links
    for name, target in links.items():
        assert hasattr(import_module(modules[target]), name)


def sources_of(example):
    """Return the code of a template, a guide's section, a file or a folder."""
    if template := re.fullmatch(r"`plugins new --type ([\w-]+)`", example):
        return [(ROOT / "core/windlass/cli/templates" / template[1] / "plugin.py.tmpl").read_text(encoding="utf-8")]
    if guide := re.fullmatch(r"\[.*\]\((.*)#(.*)\)", example):
        sections = re.split(r"\n###? ", (ROOT / "docs/reference" / guide[1]).read_text(encoding="utf-8"))
        return [section for section in sections if anchor(section.partition("\n")[0]) == guide[2]]
    path = ROOT / example.strip("`")
    return [one.read_text(encoding="utf-8") for one in (path.rglob("*.py") if path.is_dir() else [path])]


@pytest.mark.parametrize(("hook", "example"), [row[::2] for row in ROWS], ids=[row[0] for row in ROWS])
def test_the_example_implements_the_hook(hook, example):
    assert any(re.search(rf"hookimpl.*\n(async )?def {hook}\(", source) for source in sources_of(example))
