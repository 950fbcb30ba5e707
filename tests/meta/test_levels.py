"""Each test has one level, and a run of several parts reports every failure."""

import subprocess

import pytest

from tests import levels
from tests.levels.measure import costliest
from tests.support.repository import ROOT


@pytest.mark.parametrize(
    ("test_id", "markers", "level"),
    [
        ("tests/unit/test_new.py::test_a", set(), "quick"),
        ("tests/unit/test_new.py::test_a", {"git"}, "quick"),
        ("tests/unit/test_new.py::test_a", {"restic"}, "long"),
        ("tests/unit/test_new.py::test_a", {"long"}, "long"),
        ("tests/e2e/test_new.py::test_a", set(), "long"),
        ("tests/e2e/test_new.py::test_a", {"long", "release"}, "release"),
        ("tests/conformance/test_new.py::test_a", {"root", "nfs"}, "vm"),
        (levels.entries("quick")[0], set(), "quick"),
        (levels.entries("costly")[0], set(), "long"),
        (levels.entries("release")[0], set(), "release"),
    ],
)
def test_the_level_follows_from_the_folder_the_markers_and_the_lists(test_id, markers, level):
    assert levels.level_of(test_id, markers, markers & {"git", "restic"}) == level


def test_an_entry_matches_whole_names():
    assert levels.matches("a.py", "a.py::test_one")
    assert levels.matches("a.py::test_one", "a.py::test_one[x]")
    assert levels.matches("a.py::*[docker*]", "a.py::test_one[docker-3]")
    assert not levels.matches("a.py::test_one", "a.py::test_one_more")
    assert not levels.matches("a.py::*[docker*]", "a.py::test_docker[process]")


@pytest.mark.long  # that level collects every file
@pytest.mark.parametrize("name", ["quick", "release"])
def test_each_entry_selects_a_test(request, name):
    assert [entry for entry in levels.entries(name) if not (ROOT / levels.file_of(entry)).exists()] == []
    assert levels.unused_entries(name, request.config.stash[levels.COLLECTED]) == []


def test_the_costliest_tenth_is_chosen_by_the_mean_of_a_function():
    seconds = {f"many[{number}]": 1 for number in range(17)} | {"slow[a]": 5, "slow[b]": 1, "medium": 2}
    assert costliest(seconds) == ["slow"]


def test_parts_continue_after_a_failure(tmp_path, monkeypatch):
    monkeypatch.delenv("MAKEFLAGS", raising=False)
    (tmp_path / "Makefile").write_text("bad:\n\t@false\ngood:\n\t@echo 2 passed, 1 skipped in 0.1s\n")

    def run(*targets):
        return subprocess.run([ROOT / ".ci/parts", *targets], cwd=tmp_path, capture_output=True, text=True, check=False)

    done = run("bad", "good")
    assert done.returncode == 1
    assert [row.split()[:2] for row in done.stdout.splitlines()[-2:]] == [["bad", "FAILED"], ["good", "passed"]]
    assert done.stdout.endswith("  2 passed, 1 skipped\n")
    assert run("good").returncode == 0
