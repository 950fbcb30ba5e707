"""Read the description of a release."""

import re
from dataclasses import dataclass, field
from pathlib import Path

import yaml

CLASSES = ("corrected wrong result", "the releases conflict", "the test uses a private name")
_RUNS_A_COMMAND = re.compile(r'CliRunner|"windlass\.cli"|support\.command_line|commands\.conftest')


@dataclass(frozen=True)
class Difference:
    test: str
    error: str
    category: str
    reason: str

    def __post_init__(self) -> None:
        if self.category not in CLASSES:
            raise ValueError(f"{self.test}: the class must be one of {CLASSES}, not {self.category!r}")
        if not (self.error and self.reason):
            raise ValueError(f"{self.test}: a difference needs a part of its error, and a reason")

    @property
    def file(self) -> str:
        return self.test.partition("::")[0]

    def covers(self, test: str) -> bool:
        return self.test in (test, test.partition("[")[0])


@dataclass(frozen=True)
class Release:
    version: str
    commit: str
    suites: dict[str, list[str]]
    variables: dict[str, str]
    moved: dict[str, str]
    differences: list[Difference]
    transcripts: dict[str, dict[str, str]] = field(default_factory=dict)

    def files_in(self, tests: Path) -> dict[str, str]:
        """Return the suite of each file, by its path below the release's folder `tests`."""
        files: dict[str, str] = {}
        for suite, patterns in self.suites.items():
            for pattern in patterns:
                found = sorted(path for path in tests.glob(pattern) if path.match("test_*.py"))
                if not found:
                    raise ValueError(f"{self.version}.yaml: {pattern} matches no test file")
                for path in found:
                    files.setdefault(str(path.relative_to(tests)), suite)
        for path in sorted([*tests.glob("unit/**/test_*.py"), *tests.glob("integration/**/test_*.py")]):
            if _RUNS_A_COMMAND.search(path.read_text()):
                files.setdefault(str(path.relative_to(tests)), "commands")
        for difference in self.differences:
            if difference.file not in files:
                raise ValueError(f"{self.version}.yaml: {difference.test} is in no suite")
        return files


def load_releases() -> dict[str, Release]:
    return {path.stem: _load(path) for path in sorted(Path(__file__).parent.glob("*.yaml"))}


def _load(path: Path) -> Release:
    given = yaml.safe_load(path.read_text())
    differences = [
        Difference(test, error, entry["class"], entry["reason"])
        for entry in given.get("differences", ())
        for test, error in entry["tests"].items()
    ]
    return Release(
        path.stem,
        given["commit"],
        given["suites"],
        given.get("variables", {}),
        given.get("moved", {}),
        differences,
        given.get("transcripts", {}),
    )
