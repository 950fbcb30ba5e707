"""Run the CSI scenario on a node, and compare its calls with the recording or record them. Requires root."""

import argparse
import asyncio
import difflib
import sys

from tests.reference.csi import recording
from tests.reference.csi.nodes import kubelet_node, windlass_node

SETTLE_SECONDS = 2


def main():
    parser = argparse.ArgumentParser("python -m tests.reference.csi", description=__doc__)
    parser.add_argument("--node", choices=("windlass", "kubernetes"), default="windlass")
    parser.add_argument("--record", action="store_true", help="run the real kubelet, and update the recording")
    options = parser.parse_args()
    with kubelet_node() if options.record or options.node == "kubernetes" else windlass_node() as node:
        text = recording.as_text(asyncio.run(recording.run_scenario(node, SETTLE_SECONDS)))
    if options.record:
        recording.PATH.write_text(text)
    expected = recording.PATH.read_text().splitlines()
    differences = list(difflib.unified_diff(expected, text.splitlines(), "recorded", options.node, n=8, lineterm=""))
    print("\n".join(differences) or "all calls are as recorded")
    return bool(differences)


sys.exit(main())
