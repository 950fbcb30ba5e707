"""What the last release made public can be called as before, unless removed.txt lists it. Additions are allowed."""

import json
import re
from fnmatch import fnmatchcase
from importlib import import_module
from importlib.resources import files
from pathlib import Path

import pytest

from tests.meta import public_surface
from tests.meta.import_contracts import read_contracts
from windlass.plugin.introspection import methods_of
from windlass.plugin.isolation.contracts import KINDS
from windlass.plugin.loading.contract import COMPLETE_DRIVERS

ROOT = Path(__file__).parents[2]
RECORDED = json.loads(public_surface.RECORD.read_text())


def is_compatible(old, new):
    """Return whether every call that fits the old parameters fits the new ones."""
    if old is None or old == new:
        return True
    if new is None:
        return False
    old_positional, new_positional = (
        [one.rstrip("=") for one in re.split(r"\*(?: |$)", f"{text} ")[0].split() if one[0] != "*"]
        for text in (old, new)
    )
    before, after = set(old.split()) - {"*"}, set(new.split()) - {"*"}
    # A command lists only its required options. That each option still exists is recorded separately.
    parameters = (one for one in before if not one.startswith("--"))
    kept = all(one in after or f"{one}=" in after or "**kwargs=" in after for one in parameters)
    no_new_required = all(one.endswith("=") or one in before for one in after)
    return kept and no_new_required and new_positional[: len(old_positional)] == old_positional


@pytest.mark.parametrize(
    ("new", "compatible"),
    [
        ("a b= * c=", True),
        ("a= b= d= * c= e=", True),
        ("a b= c=", True),
        ("a b= **kwargs=", True),
        ("a b * c=", False),
        ("a d= b= * c=", False),
        ("a * b= c=", False),
        ("a b=", False),
        ("a b= * c= e", False),
        (None, False),
    ],
)
def test_the_comparison_accepts_only_compatible_changes(new, compatible):
    assert is_compatible("a b= * c=", new) is compatible


def covered_by(pattern, keys):
    return {key for key in keys if fnmatchcase(key, pattern) or fnmatchcase(key, f"{pattern}[. =]*")}


def test_nothing_recorded_is_lost():
    """If a change is intended, add it to the changelog and to removed.txt."""
    names = {tuple(found.groups()) for key in RECORDED if (found := re.fullmatch(r"import ([\w.]+):(\w+)", key))}
    current = public_surface.surface(names)
    broken = {key for key, old in RECORDED.items() if key not in current or not is_compatible(old, current[key])}
    lines = public_surface.REMOVED.read_text().splitlines()
    announced = {line: covered_by(line, broken) for line in lines if line and not line.startswith("#")}
    assert sorted(broken.difference(*announced.values())) == []
    assert [line for line, keys in announced.items() if not keys] == [], "removed.txt lists what has not changed"


def test_a_release_records_every_name_that_its_manual_lists():
    listed = public_surface.documented_names(ROOT)
    in_a_heading = ("windlass", "Store")
    in_a_table = ("windlass.plugin.interfaces.per_node", "PerNodeFilter")
    in_a_list = ("windlass.testing.conformance.provisioner", "PERSISTENT_VOLUME")
    assert {in_a_heading, in_a_table, in_a_list} <= listed
    assert [name for name in listed if not dict(public_surface.describe(*name))] == []


@pytest.mark.parametrize("hook", sorted(COMPLETE_DRIVERS))
def test_released_drivers_need_no_new_method_or_parameter(hook):
    """A third-party driver is rejected unless it has every method of its main Protocol, with every parameter."""
    protocol = KINDS[hook].protocols[0]
    for name, method in methods_of(protocol).items():
        key = f"import {protocol.__module__}:{protocol.__name__}.{name}"
        assert RECORDED.get(key) == public_surface.parameters(method), f"put {name} into an optional Protocol"


def public_modules():
    contracts = read_contracts()
    (allowed,) = (one["allowed_imports"] for one in contracts if "public modules" in one["name"])
    for_all = (one.removeprefix("** -> ") for one in allowed if one.startswith("** -> "))
    return {one.removesuffix(".*") for one in for_all} | {
        "windlass.testing",
        "windlass_dashboard",
        "windlass_diagnosis",
        "windlass_dns",
        "windlass_images.public",
        "windlass_pools",
    }


def test_the_documented_public_modules_are_those_that_the_linter_allows():
    section = (ROOT / "docs/extend/plugins.md").read_text().partition("## Public modules")[2].partition("\n## ")[0]
    first_column = " ".join(re.findall(r"^\|([^|]*)\|", section, re.MULTILINE))
    assert set(re.findall(r"`([\w.]+)`", first_column)) == public_modules()


def test_docs_templates_and_examples_import_only_existing_public_names():
    packages = tuple(f"{one}." for one in public_modules() - {"windlass"})
    for module, name in sorted(public_surface.shown_imports(ROOT)):
        assert module == "windlass" or f"{module}.{name}.".startswith(packages), f"{module} is not public"
        assert dict(public_surface.describe(module, name)), f"{module} has no {name}"


def test_type_checkers_accept_the_public_modules():
    """They ignore a package without `py.typed`, and `mypy --strict` takes an imported name only from `__all__`."""
    for module in {module for module, _ in public_surface.importable_names()}:
        package = module.partition(".")[0]
        assert files(package).joinpath("py.typed").is_file(), package
        if module.startswith(public_surface.REEXPORTING):
            assert import_module(module).__all__, module
