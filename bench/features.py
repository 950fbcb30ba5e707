"""Compare the cost of single features with their peers', for a small input and for ten times that.

Prints a Markdown table of medians. It exits with 1 if a feature costs over 1.5 times what its peer does, or grows
faster than its input. It needs root. A topic's file in `feature_costs/topics` lists what else it needs.
"""

import argparse
import sys
from contextlib import closing
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the cluster's launcher is in `tests`

from feature_costs import topics
from feature_costs.row import GROWTH, costs
from servers import ROUNDS, clean_up_on_sigterm

MAX_RATIO = 1.5
MAX_GROWTH = GROWTH * 1.2
"""A linear cost, with a margin for noise."""
COLUMNS = ("Feature", "Input", "Unit", "Windlass", "Peer", "Its cost", "Ratio", "Growth")


def pair(values, digits=0):
    return "; ".join(f"{value:,.{digits}f}" for value in values)


def ratio(cost, other):
    """A cost of less than one unit is too small to measure."""
    return max(cost, 1) / max(other, 1)


def report(row):
    """Print a row, and return whether it meets the targets."""
    sizes = (row.size, row.size * GROWTH)
    ours, *others = zip(*(costs(row, size, ROUNDS) for size in sizes), strict=True)
    theirs = others[0] if others else ()
    ratios = [ratio(cost, other) for cost, other in zip(ours, theirs, strict=False)]
    growth = ratio(ours[1], ours[0])
    inputs = f"{pair(sizes)} {row.items}"
    cells = (row.feature, inputs, row.unit, pair(ours), row.peer, pair(theirs), pair(ratios, 2), f"{growth:.1f}")
    print(f"| {' | '.join(cells)} |", flush=True)
    return growth <= MAX_GROWTH and max(ratios, default=0) <= MAX_RATIO


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("topics", nargs="*", choices=topics.names(), help="default: all")
    parser.add_argument("--only", default="", metavar="TEXT", help="measure only the features with this in their name")
    options = parser.parse_args()
    clean_up_on_sigterm()
    print(f"| {' | '.join(COLUMNS)} |\n|---|---|---|--:|---|--:|--:|--:|")
    missed = []
    for name in options.topics or topics.names():
        with closing(topics.rows_of(name)) as rows:
            missed += [row.feature for row in rows if options.only in row.feature and not report(row)]
    return f"Over a target: {'; '.join(missed)}" if missed else 0


if __name__ == "__main__":
    sys.exit(main())
