"""Which level runs a test: `quick` (`make test`), `long` (the rest of CI) or `release` (`make test-release`).

- A test in `tests/unit` or `tests/meta` is quick, unless it is marked `long` or `costly.txt` lists it.
- Any other test is long, unless `quick.txt` lists it.
- A test that is marked `release`, or that `release.txt` lists, is left to the release.
- A test that is marked `nfs` has the level `vm`: few kernels have NFS, so `make test-vm` runs it in a virtual machine.

An entry of a list is the ID of a file, a class, a function or one case, in which `*` stands for any text.
"""

import re
from functools import cache
from pathlib import Path

import pytest

FAST_FOLDERS = ("tests/unit/", "tests/meta/")
QUICK_PROGRAMS = frozenset({"root", "busybox", "git", "openssl", "sqlite3"})
"""The markers whose packages `make test` installs."""
COLLECTED = pytest.StashKey[list[str]]()
"""The IDs of the run's tests, with the deselected ones."""


@cache
def entries(name):
    lines = Path(__file__).with_name(f"{name}.txt").read_text().splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def file_of(test_id):
    return test_id.partition("::")[0]


@cache
def _pattern(entry):
    return re.compile(re.escape(entry).replace(r"\*", ".*") + r"($|::|\[)")


def matches(entry, test_id):
    return _pattern(entry).match(test_id) is not None


@cache
def entries_for(name, file):
    return [entry for entry in entries(name) if file_of(entry) == file]


def is_listed(name, test_id):
    return any(matches(entry, test_id) for entry in entries_for(name, file_of(test_id)))


def level_of(test_id, markers, programs):
    """`markers` are the names of the test's markers, and `programs` those of them that need a package."""
    if "nfs" in markers:
        return "vm"
    if "release" in markers or is_listed("release", test_id):
        return "release"
    if "long" in markers or not programs <= QUICK_PROGRAMS:
        return "long"
    if is_listed("quick", test_id):
        return "quick"
    if test_id.startswith(FAST_FOLDERS) and not is_listed("costly", test_id):
        return "quick"
    return "long"


def can_have_quick_tests(file):
    return file.startswith(FAST_FOLDERS) or bool(entries_for("quick", file))


def unused_entries(name, test_ids):
    """Return the entries for the files of `test_ids` that match none of them."""
    unused = {entry for file in set(map(file_of, test_ids)) for entry in entries_for(name, file)}
    for test_id in test_ids:
        unused -= {entry for entry in entries_for(name, file_of(test_id)) if matches(entry, test_id)}
    return sorted(unused)
