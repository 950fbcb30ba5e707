"""Print a summary of recorded stalls: for each place the longest stall, their number, and the longest one's stack."""

import argparse

from tests.support.stalls import summary

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("file")
parser.add_argument("--all", action="store_true", help="also list imports, start-up, garbage collection and tests")
options = parser.parse_args()
causes = summary.CAUSES if options.all else (summary.WORK,)
print(*summary.lines(summary.read(options.file), causes=causes, with_stacks=True), sep="\n")
