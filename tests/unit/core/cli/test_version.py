"""The version comes with the commit where that is known."""

import runpy
import shutil

import pytest

from tests.support.command_line import run_windlass
from windlass import version

HASH = "0123456789abcdef0123456789abcdef01234567"
BRANCH = "ref: refs/heads/main\n"


def test_the_command_and_the_option_agree():
    expected = f"windlass {version.describe(version.__version__, version.commit())}\n"
    assert [run_windlass([word]).output for word in ("version", "--version")] == [expected, expected]


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({".git/HEAD": HASH}, HASH[:12]),
        ({".git/HEAD": BRANCH, ".git/refs/heads/main": HASH}, HASH[:12]),
        ({".git/HEAD": BRANCH, ".git/packed-refs": f"# pack-refs\n{HASH} refs/heads/main\n"}, HASH[:12]),
        ({".git": "gitdir: g/w", "g/w/HEAD": BRANCH, "g/w/commondir": "..", "g/refs/heads/main": HASH}, HASH[:12]),
        ({"core/windlass/commit.txt": "0123"}, "0123"),
        ({".git/HEAD": BRANCH}, ""),
        ({}, ""),
    ],
    ids=["detached", "branch", "packed", "worktree", "built", "no commit", "unknown"],
)
def test_where_the_commit_is_found(tmp_path, files, expected):
    package = tmp_path / "core/windlass"
    package.mkdir(parents=True)
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert runpy.run_path(shutil.copy(version.__file__, package))["commit"]() == expected
