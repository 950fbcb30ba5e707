"""Compare Windlass with `docker compose config`: on the project's own cases, or on the files in some folders."""

import argparse
import sys

from tests.reference.compose import folders, recording
from tests.reference.compose.known import is_known
from tests.reference.compose.verdicts import differences, reference_verdict, windlass_verdict


def compare_own_cases(*, record):
    cases = recording.own_cases()
    verdicts = {digest: reference_verdict(case) for digest, case in cases.items()}
    if record:
        recording.save(verdicts)
    failures = 0
    for digest, case in cases.items():
        found = differences(verdicts[digest], windlass_verdict(case))
        if bool(found) != is_known(case):
            failures += 1
            print(case, *(found or ["no longer differs; remove it from known.py"]), sep="\n    ")
    print(f"{failures} of {len(cases)} cases differ unexpectedly")
    return bool(failures)


def main():
    parser = argparse.ArgumentParser("python -m tests.reference.compose", description=__doc__)
    parser.add_argument("folders", nargs="*", help="every YAML file below them is a project")
    parser.add_argument("--record", action="store_true", help="update the recording of the own cases")
    options = parser.parse_args()
    return folders.compare(options.folders) if options.folders else compare_own_cases(record=options.record)


sys.exit(main())
