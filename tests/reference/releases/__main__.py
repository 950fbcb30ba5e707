"""Run the command tests and guides of earlier releases against this checkout's code."""

import argparse
import os
import sys
import tempfile
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from tests.reference.releases.comparison import Outcome, accepted_by, problems_of
from tests.reference.releases.release import Release, load_releases
from tests.reference.releases.running import check_out, read_outcomes, run_tests
from tests.support.repository import ROOT

LOGS = ROOT / "build/releases"


def select(files: Mapping[str, str], suites: Sequence[str], paths: Sequence[str]) -> list[str]:
    """Return the files, and the single tests, that the command line selects."""
    targets = []
    for file, suite in files.items():
        if suites and suite not in suites:
            continue
        if not paths or file.startswith(tuple(paths)):
            targets.append(file)
        else:
            targets += [path for path in paths if path.startswith(f"{file}::")]
    return targets


def print_outcomes(release: Release, outcomes: Sequence[Outcome]) -> None:
    counts: Counter[str] = Counter()
    for outcome in outcomes:
        difference = accepted_by(outcome, release.differences)
        counts["accepted" if difference else outcome.status] += 1
        if difference:
            print(f"{difference.category}: {outcome.test}")
        elif outcome.status == "skipped":
            print(f"skipped: {outcome.test}: {outcome.text}")
    print(f"{release.version}:", ", ".join(f"{count} {status}" for status, count in counts.most_common()))


def check(release: Release, checkout: Path, targets: Sequence[str], jobs: int) -> list[str]:
    """Run some of a release's tests, and return the problems."""
    LOGS.mkdir(parents=True, exist_ok=True)
    log = LOGS / f"{release.version}-{os.getpid()}.jsonl"
    print(f"{release.version}: writing the outcomes to {log}", flush=True)
    code = run_tests(release, checkout, targets, jobs, log)
    outcomes = read_outcomes(log)
    print_outcomes(release, outcomes)
    problems = problems_of(outcomes, release.differences, targets)
    if code not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED):
        problems.append(f"pytest did not finish: exit code {code}")
    return [f"{release.version}: {problem}" for problem in problems]


def main() -> int:
    releases = load_releases()
    suites = sorted({suite for release in releases.values() for suite in release.suites})
    parser = argparse.ArgumentParser(prog="python -m tests.reference.releases", description=__doc__)
    parser.add_argument("paths", nargs="*", help="the start of a path below the release's tests/, or FILE::TEST")
    parser.add_argument("--release", action="append", choices=releases, help="repeatable; default: all")
    parser.add_argument("--suite", action="append", choices=suites, default=[], help="repeatable; default: all")
    parser.add_argument("--jobs", type=int, default=1, help="the number of workers")
    parser.add_argument("--list", action="store_true", help="only print the selected files")
    options = parser.parse_args()
    paths = [path.removeprefix("tests/") for path in options.paths]
    problems = []
    unmatched = paths
    for version in options.release or releases:
        release = releases[version]
        with tempfile.TemporaryDirectory(prefix="windlass-release-") as directory:
            checkout = Path(directory)
            checkout.chmod(0o755)  # some tests run as another user
            check_out(release, checkout)
            files = release.files_in(checkout / "tests")
            targets = select(files, options.suite, paths)
            unmatched = [path for path in unmatched if not select(files, options.suite, [path])]
            if options.list:
                print(*(f"{version} {target}" for target in targets), sep="\n")
            elif targets:
                problems += check(release, checkout, targets, options.jobs)
    problems += [f"{path} matches no file; --list prints them" for path in unmatched]
    for problem in problems:
        print(f"\n{problem}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
