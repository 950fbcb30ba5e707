"""The reference pages match the code."""

import re
from annotationlib import Format, get_annotations
from importlib import import_module
from inspect import isclass
from itertools import pairwise

import pytest

from tests.meta.reference import pages, public_types
from tests.meta.reference.public_types import ROOT

KEY = r"[\w.-]*windlass\.dev/[\w-]*"


@pytest.mark.parametrize("name", pages.PAGES)
def test_generated_page_is_up_to_date(name):
    is_current = (pages.DOCS / name).read_text(encoding="utf-8") == pages.current(name)
    assert is_current, f"docs/{name} is stale: run `make docs` and commit the result"


def annotations_of(cls):
    """Return the annotations of a class's public fields, methods and properties, as text."""
    members = [getattr(member, "fget", member) for name, member in vars(cls).items() if not name.startswith("_")]
    return " ".join(str(get_annotations(owner, format=Format.STRING)) for owner in filter(callable, (cls, *members)))


def types_named_by(classes, public):
    by_name = {cls.__name__: cls for cls in public}  # for those that are imported only for type checking
    named = (
        vars(import_module(cls.__module__)).get(word, by_name.get(word))
        for cls in classes
        for word in re.findall(r"\w+", annotations_of(cls))
    )
    return {cls for cls in named if isclass(cls) and cls.__module__.startswith("windlass")}


def test_the_types_that_a_protocol_names_are_described_with_their_fields():
    """This inspects the objects, where the generator reads the source."""
    text = (pages.DOCS / "reference/plugin_types.md").read_text(encoding="utf-8")
    modules = {"windlass", *public_types.modules()}
    exported = (getattr(import_module(module), name) for module in modules for name in public_types.exported(module))
    values = set(filter(isclass, exported))
    server_types = vars(import_module("windlass.plugin.apiserver")).values()
    wanted = {cls for cls in server_types if isclass(cls) and cls.__module__ == "windlass.plugin.apiserver"}
    protocols = {cls for cls in values if getattr(cls, "_is_protocol", False) and cls.__module__ in modules}
    wanted |= {cls for cls in protocols if (cls.__module__, cls.__name__) in public_types.described()}
    wanted |= types_named_by(wanted, values)
    wanted |= types_named_by(wanted, values) & values
    names = {cls.__name__ for cls in wanted}
    assert {"PodRequirements", "Rejection", "NetworkPod", "NodePeer", "ServerRegistration"} <= names
    missing = []
    for cls in wanted:
        entries = re.findall(rf"^class {cls.__name__}\b.*?^```", text, re.MULTILINE | re.DOTALL)
        fields = [name for name in get_annotations(cls, format=Format.STRING) if not name.startswith("_")]
        if not any(all(f"    {name}:" in entry for name in fields) for entry in entries):
            missing.append(f"{cls.__module__}.{cls.__name__}")
    assert sorted(missing) == []


def sources():
    paths = (path for part in ("core", "hostagent", "plugins") for path in (ROOT / part).rglob("*.py"))
    return [path.read_text(encoding="utf-8") for path in paths]


def test_every_environment_variable_is_documented():
    names = {name for source in sources() for name in re.findall(r'"(WINDLASS_[A-Z_]+)"', source)}
    text = (pages.DOCS / "reference/configuration.md").read_text(encoding="utf-8")
    assert names
    assert {name for name in names if f"`{name}" not in text} == set(), "describe these in configuration.md"


def undocumented_keys(source, page):
    """Return the annotations and labels that are neither on the page nor explained at one of their definitions.

    A comment above a definition does not count, because it may be the heading of a group.
    """
    defined = set()
    explained = set()
    for line, following in pairwise([*source.splitlines(), ""]):
        if re.search(f'= "{KEY}"', line):
            keys = re.findall(f'"({KEY})"', line)
            defined.update(keys)
            if following.lstrip().startswith('"""') or re.search(r"  # (?!noqa|type:)", line):
                explained.update(keys)
    listed = set(re.findall(f"`({KEY})", page))
    prefixes = {key.partition("/")[0] + "/" for key in listed}
    return defined - explained - listed - prefixes


@pytest.mark.parametrize(
    ("suffix", "page", "is_documented"),
    [
        ("", "`windlass.dev/user`", True),
        ('\n"""Its owner."""', "", True),
        ("  # its owner", "", True),
        ("", "`windlass.dev/users`", False),
        ("  # noqa: S105", "", False),
        ('\nOTHER = 1\n"""Another constant."""', "", False),
    ],
)
def test_an_undocumented_annotation_is_found(suffix, page, is_documented):
    expected = set() if is_documented else {"windlass.dev/user"}
    assert undocumented_keys(f'USER = "windlass.dev/user"{suffix}', page) == expected


def test_every_annotation_is_on_the_page_or_documented_at_its_definition():
    page = (pages.DOCS / "reference/api.md").read_text(encoding="utf-8")
    missing = undocumented_keys("\n".join(sources()), page)
    assert missing == set(), "describe these in api.md if users set or read them, and otherwise in a docstring"
