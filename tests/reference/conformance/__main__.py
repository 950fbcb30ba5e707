"""Run Kubernetes' conformance specs against two Windlass nodes. Fails unless every selected spec has passed."""

import argparse
import os
import shutil
import sys
import time
from pathlib import Path

from tests.reference.conformance.cluster import STORES, two_nodes
from tests.reference.conformance.results import Results, read_report
from tests.reference.conformance.suite import Suite, is_serial
from tests.support.repository import ROOT


def parse_arguments():
    parser = argparse.ArgumentParser("python -m tests.reference.conformance", description=__doc__)
    add = parser.add_argument
    add("e2e_test", type=Path, help="Kubernetes' e2e.test, with ginkgo and kubectl beside it or on the PATH")
    add("--images", type=Path, help="folder of `docker save` archives, *.tar (default: `images` beside e2e.test)")
    add("--runtime", choices=STORES, default="process", help="process runs on SQLite, and docker on ZooKeeper")
    add("--focus", default=r"\[Conformance\]", help="regular expression of the specs to run (default: %(default)s)")
    add("--skip", action="append", default=[], help="regular expression of the specs to leave out; repeatable")
    add("--parallel", type=int, default=8, help="number of specs that run at once (default: %(default)s)")
    add("--results", type=Path, help="folder for the runs' reports and logs (default: build/conformance/RUNTIME)")
    add("--resume", action="store_true", help="count the earlier runs in that folder, and repeat no spec that passed")
    add("--list", action="store_true", help="only print the specs that would run")
    options = parser.parse_args()
    if not options.e2e_test.is_file():
        parser.error(f"{options.e2e_test} is not a file; e2e.test is in the test archive of each Kubernetes release")
    if options.parallel < 1:
        parser.error("--parallel must be at least 1")
    options.e2e_test = options.e2e_test.absolute()
    options.images = options.images or options.e2e_test.with_name("images")
    options.results = (options.results or ROOT / "build/conformance" / options.runtime).absolute()
    return options


def find_program(name, e2e_test):
    found = shutil.which(name, path=e2e_test.parent) or shutil.which(name)
    if found is None:
        raise SystemExit(f"{name} was not found. Put it beside {e2e_test}, or on the PATH.")
    return Path(found).absolute()


def run(suite, names, options):
    """Run specs on a new cluster. Return whether Ginkgo has succeeded, which includes the suite's own set-up."""
    archives = sorted(options.images.glob("*.tar"))
    if not archives:
        raise SystemExit(f"{options.images} has no *.tar. Save the suite's images there, or give --images.")
    parallel = [name for name in names if not is_serial(name)]
    serial = [name for name in names if is_serial(name)]
    outcomes = []
    try:
        with two_nodes(options.runtime, archives, suite.folder) as kubeconfig:
            print(f"to inspect the cluster: nsenter -n -t {os.getpid()} {suite.kubectl} --kubeconfig={kubeconfig}")
            if parallel:
                outcomes.append(suite.run("parallel", parallel, kubeconfig, min(options.parallel, len(parallel))))
            if serial:
                outcomes.append(suite.run("serial", serial, kubeconfig, 1))
    except KeyboardInterrupt:
        return False
    return all(outcomes)


def main():
    sys.stdout.reconfigure(line_buffering=True)
    options = parse_arguments()
    ginkgo = find_program("ginkgo", options.e2e_test)
    kubectl = find_program("kubectl", options.e2e_test)
    folder = options.results / f"{time.strftime('%Y%m%d-%H%M%S', time.gmtime())}-{os.getpid()}"
    folder.mkdir(parents=True)
    suite = Suite(options.e2e_test, ginkgo, kubectl, folder)
    selected = suite.select(options.focus, options.skip)
    if not selected:
        raise SystemExit("No spec matches --focus and --skip.")

    results = Results(selected)
    if options.resume:
        for report in sorted(options.results.glob("*/*.json")):
            results.add(read_report(report))
    remaining = [result.name for result in results.not_passed()]
    if options.list:
        folder.rmdir()
        print(*remaining, sep="\n")
        return 0

    has_succeeded = run(suite, remaining, options) if remaining else True
    for report in folder.glob("*.json"):
        results.add(read_report(report))
    print(results.summary())
    if not has_succeeded or results.not_passed():
        print(f"The run has failed. Its logs are in {folder}.")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
