"""Every hook is implemented by a built-in plugin or an example, which its docstring names."""

import re
from pathlib import Path

import pytest

from windlass.plugin import hookspecs

ROOT = Path(__file__).parents[2]
HOOKS = [name for name, value in vars(hookspecs).items() if hasattr(value, f"{hookspecs.PROJECT}_spec")]


def test_there_are_hooks():
    assert len(HOOKS) >= 12


@pytest.mark.parametrize("hook", HOOKS)
def test_every_hook_names_who_uses_it(hook):
    assert re.search(r"(Built-in|Example):\s", getattr(hookspecs, hook).__doc__)


def test_each_hook_is_implemented_by_a_builtin_or_an_example():
    sources = [p for part in ("core", "hostagent", "plugins", "examples") for p in (ROOT / part).rglob("*.py")]
    text = "\n".join(path.read_text() for path in sources)
    decorated = re.findall(r"@(?:windlass\.)?hookimpl\s+def (\w+)\(", text)
    assigned = re.findall(r"\n(\w+) = hook\(", text)
    assert set(HOOKS) - {*decorated, *assigned} == set()
