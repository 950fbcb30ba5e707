"""A name on which two parts must agree is spelled in one place."""

import ast

import pytest

from tests.support.repository import ROOT
from windlass.apimachinery import names
from windlass.plugin.interfaces import authn

SOURCE = [path for part in ("core", "hostagent", "plugins") for path in sorted((ROOT / part).rglob("*.py"))]
TOO_GENERAL = {names.NATIVE_DOMAIN}


def texts_of(module):
    """Return the values of a module's public string constants."""
    values = {value for name, value in vars(module).items() if name.isupper() and name[0] != "_" and type(value) is str}
    return values - TOO_GENERAL


def spelled(texts, source):
    """Return those of the texts that the source has as a string, or as a literal part of an f-string."""
    if not any(text in source for text in texts):
        return set()
    return texts & {node.value for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Constant)}


@pytest.mark.parametrize(
    ("source", "expected"),
    [('x = "a:"', {"a:"}), ('x = f"a:{y}"', {"a:"}), ('"Names start with a:."', set())],
)
def test_the_search_finds_strings_but_not_prose(source, expected):
    assert spelled({"a:"}, source) == expected


@pytest.mark.long
@pytest.mark.parametrize(
    ("module", "exempt"),
    [(authn, ()), (names, ("plugins/addons/",))],  # add-ons may import only public modules
    ids=["public", "private"],
)
def test_only_its_module_spells_a_shared_name(module, exempt):
    texts = texts_of(module)
    home = f"core/{module.__name__.replace('.', '/')}.py"
    found = {}
    for path in SOURCE:
        relative = str(path.relative_to(ROOT))
        if "/build/" in relative or relative.startswith(exempt):
            continue
        copies = spelled(texts, path.read_text())
        if copies:
            found[relative] = copies
    assert found == {home: texts}
