"""What the last release made public can be called as before, unless removed.txt lists it. Additions are allowed."""

import json
import re
from fnmatch import fnmatchcase
from importlib import import_module
from importlib.resources import files
from pathlib import Path

import pytest

from tests.meta import public_surface
from tests.meta.import_contracts import PACKAGES, read_contracts
from tests.meta.reference import public_types, usage
from windlass.plugin.introspection import methods_of
from windlass.plugin.isolation.contracts import KINDS
from windlass.plugin.loading.contract import COMPLETE_DRIVERS

ROOT = Path(__file__).parents[2]
DESCRIBED_IN_GUIDES = {
    "windlass_dns",
    "windlass_garage",
    "windlass_notify",
    "windlass_pools",
    "windlass_postgres",
    "windlass_run",
}
"""The reference has no entries for the names of these add-ons."""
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


def test_a_release_records_the_plugin_api_and_nothing_else():
    names = public_types.public_names()
    assert {("windlass", "Store"), ("windlass.apis.resources", "ROLES"), ("windlass.typed", "Pod")} <= names
    assert ("windlass.plugin.hostfs.trees", "remove") in names  # a guide calls it as an attribute
    assert ("windlass.client", "split_key") in names  # an extension imports it
    assert ("windlass.plugin.interfaces.scheduler", "PermitPlugin") in names  # an example implements it
    assert ("windlass.plugin.hostfs.trees", "BLOCK") not in names
    assert ("windlass.plugin.interfaces.runtime", "ConnectionSimulating") not in names  # no guide teaches it
    assert [name for name in names if not dict(public_surface.describe(*name))] == []


@pytest.mark.parametrize("hook", sorted(COMPLETE_DRIVERS))
def test_released_drivers_need_no_new_method_or_parameter(hook):
    """A third-party driver is rejected unless it has every method of its main Protocol, with every parameter."""
    protocol = KINDS[hook].protocols[0]
    for name, method in methods_of(protocol).items():
        key = f"import {protocol.__module__}:{protocol.__name__}.{name}"
        assert RECORDED.get(key) == public_surface.parameters(method), f"put {name} into an optional Protocol"


def public_modules():
    (allowed,) = (one["allowed_imports"] for one in read_contracts() if one["name"].startswith("the extensions"))
    return {one.removeprefix("** -> ").removesuffix(".*") for one in allowed} | {
        "windlass.testing",
        "windlass_dashboard",
        "windlass_diagnosis",
        "windlass_dns",
        "windlass_images.public",
        "windlass_pools",
    }


def test_the_documented_public_modules_are_those_that_the_linter_allows():
    page = (ROOT / "docs/reference/extension_points.md").read_text()
    section = page.partition("## Public modules")[2].partition("\n## ")[0]
    first_column = " ".join(re.findall(r"^\|([^|]*)\|", section, re.MULTILINE))
    assert set(re.findall(r"`([\w.]+)`", first_column)) == public_modules()


def test_guides_templates_examples_and_extensions_import_only_the_plugin_api():
    bundled = set(PACKAGES) - DESCRIBED_IN_GUIDES
    used = {(module, name) for module, name in usage.examples() if module.partition(".")[0] in bundled}
    assert sorted(used - public_types.public_names()) == []


def test_type_checkers_accept_the_public_modules():
    """They ignore a package without `py.typed`, and `mypy --strict` takes an imported name only from `__all__`."""
    for module in {module for module, _ in public_types.public_names()}:
        package = module.partition(".")[0]
        assert files(package).joinpath("py.typed").is_file(), package
        if module.startswith(public_types.REEXPORTING):
            assert import_module(module).__all__, module
