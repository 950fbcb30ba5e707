"""Which files of a project go into its image."""

import os
import random
import subprocess

import pytest

from tests.support.python_images import write_files
from tests.support.sizes import examples
from windlass_images.building import sources
from windlass_images.building.errors import BuildError
from windlass_images.building.layers import Directory, Link


def selected(root, warnings=None):
    found = sources.select_files(root, (), print if warnings is None else warnings.append)
    return {name for name, member in found.items() if member != Directory() and not name.endswith("ignore")}


def test_secrets_repositories_and_environments_are_left_out_whatever_the_ignore_files_say(tmp_path):
    hidden = [".env", ".env.local", "deploy/prod.env", "a/.ENV", ".envrc", ".git/config", "vendored/.git", ".venv/x"]
    hidden += ["py/pyvenv.cfg", "py/lib/a.py", "conda/conda-meta/history", "a/__pycache__/a.pyc"]
    hidden += [".ssh/config", "deploy/id_ed25519", "ann.kubeconfig", ".kube/config", ".aws/credentials"]
    kept = ["env.py", "venv/__init__.py", ".environment", "deploy/id_ed25519.pub", "kubeconfig.py"]
    write_files(tmp_path, dict.fromkeys(hidden + kept, "") | {".gitignore": "!*", ".dockerignore": "!**"})
    os.mkfifo(tmp_path / "pipe")
    assert selected(tmp_path) == set(kept)


def test_symlinks_are_never_followed(tmp_path):
    root = write_files(tmp_path / "app", {"a/file": "", ".env": "secret"})
    write_files(tmp_path, {"outside/key": "secret"})
    links = {"up": "../outside", "key": tmp_path / "outside/key", "absolute": root / "a", "a/back": "../../app/.env"}
    for name, target in links.items():
        (root / name).symlink_to(target)
    warnings = []
    found = sources.select_files(root, (), warnings.append)
    assert found == {"a": Directory(), "a/file": root / "a/file", "absolute": Link("a"), "a/back": Link("../.env")}
    assert len(warnings) == 2


FOLDERS = ["", "a/", "b/", "a/b/", "a/a/", "b/a/", "a/b/c/", "d.log/"]
NAMES = ["x.log", "y.py", "#c", "!d", "e f", "g ", "[h]", "é.py", "X.LOG", "i*", "j\\k", "l\tm", "n\fo"]
USUAL_GLOBS = ["a", "b", "c", "*", "**", "*.log", "x.*", "?.py"]
ODD_GLOBS = [
    *("??.py", "[a-c]", "[!a]", "[^x].py", "[z-a]", "[h", "[[]h]", "[é].py", "*.LOG", "d.log", "**.py", "***", "*b*"),
    *("[[:upper:]].*", "[[:punct:]]*", "[[:alpha:]].log", "l[[:blank:]]m", "[[:nothing:]]", "é.py", "n\fo", "."),
    *(r"\#c", "#c", r"\!d", "e f", r"e\ f", "g\\ ", "g ", "g\\  ", " a", "a\t", r"\[h]", r"i\*", r"j\\k", r"\a", "a\\"),
]


def random_gitignore(choices):
    def pattern():
        globs = [choices.choice(choices.choice([USUAL_GLOBS, ODD_GLOBS])) for _ in range(choices.choice([1, 1, 2, 3]))]
        start = choices.choice(["", "", "!"]) + choices.choice(["", "", "/"])
        return start + "/".join(globs) + choices.choice(["", "", "", "/", " ", "/ "])

    lines = [pattern() for _ in range(choices.randrange(6))]
    return choices.choice(["", "", "\ufeff"]) + choices.choice(["\n", "\r\n"]).join([*lines, ""])


@pytest.mark.git
def test_nested_and_enclosing_gitignore_files_select_what_git_does(tmp_path, monkeypatch):
    root = write_files(tmp_path / "p", {folder + name: "" for folder in FOLDERS for name in NAMES})
    git = ["git", "-c", "core.excludesFile=/dev/null", "-c", "core.ignoreCase=false"]
    subprocess.run([*git, "init", "-q", tmp_path], check=True)
    choices = random.Random(1)
    for _ in range(examples(120)):
        places = (".gitignore", ".git/info/exclude", "p/.gitignore", "p/a/.gitignore", "p/a/b/.gitignore")
        rules = {place: random_gitignore(choices) for place in places}
        rules[".gitignore"] += "\n!/p"
        write_files(tmp_path, rules)
        listed = subprocess.check_output([*git, "ls-files", "-z", "--others", "--exclude-standard"], cwd=root).decode()
        expected = {name for name in listed.split("\0") if name and not name.endswith("ignore")}
        assert selected(root) == expected, rules
        with monkeypatch.context() as without_git:
            without_git.setenv("PATH", "/nonexistent")
            assert selected(root) == expected, rules


def test_a_gitignore_that_git_would_not_read_is_reported(tmp_path):
    write_files(tmp_path, {"rules": "*.log", "x.log": "", "a/x.log": ""})
    (tmp_path / ".gitignore").symlink_to("rules")
    (tmp_path / "a/.gitignore").write_text("*.log", encoding="utf-16")
    warnings = []
    assert selected(tmp_path, warnings) == {"rules", "x.log", "a/x.log"}
    assert ["has no effect, as in git" in warning for warning in warnings] == [True, True]


def test_a_project_that_its_repository_ignores_is_not_empty(tmp_path):
    write_files(
        tmp_path, {".git/HEAD": "", ".gitignore": "*", "p/app.py": "", "p/a.log": "", "p/.gitignore": "*.log \r\n"}
    )
    warnings = []
    assert selected(tmp_path / "p", warnings) == {"app.py"}
    assert "only the project's own ignore files apply" in warnings[-1]


@pytest.mark.parametrize(
    ("rules", "expected"),
    [
        ("*.md", {"app.py", "docs/b.md", "docs/api/c.py"}),
        ("**/*.md", {"app.py", "docs/api/c.py"}),
        ("**.md", {"app.py", "docs/api/c.py"}),
        ("# app.py\n ./docs/ ", {"app.py", "a.md"}),
        ("/docs\n!docs/api", {"app.py", "a.md", "docs/api/c.py"}),
        ("*\n!**/*.py", {"app.py", "docs/api/c.py"}),
        ("!a.md\n*.md", {"app.py", "docs/b.md", "docs/api/c.py"}),
    ],
)
def test_dockerignore(tmp_path, rules, expected):
    write_files(
        tmp_path, dict.fromkeys(("app.py", "a.md", "docs/b.md", "docs/api/c.py"), "") | {".dockerignore": rules}
    )
    assert selected(tmp_path) == expected


def test_a_huge_project_is_rejected(tmp_path, monkeypatch):
    monkeypatch.setattr(sources, "MAX_BYTES", 10)
    with pytest.raises(BuildError, match=r"counted up to .*data.bin; list .* in \.dockerignore"):
        selected(write_files(tmp_path, {"data.bin": "x" * 11}))
