"""Run the CSI scenario on a node, and compare its calls with the recording or record them. Requires root."""

import argparse
import asyncio
import sys

from tests.reference.csi import recording
from tests.reference.csi.nodes import kubelet_node, windlass_node

SETTLE_SECONDS = 2


def main():
    parser = argparse.ArgumentParser("python -m tests.reference.csi", description=__doc__)
    parser.add_argument("--node", choices=("process", "containerd", "docker", "kubernetes"), default="process")
    parser.add_argument("--record", action="store_true", help="run the real kubelet, and update the recording")
    options = parser.parse_args()
    with kubelet_node() if options.record or options.node == "kubernetes" else windlass_node(options.node) as node:
        found = asyncio.run(recording.run_scenario(node, SETTLE_SECONDS))
    if options.record:
        recording.PATH.write_text(recording.as_text(found))
    differences = recording.differences(recording.recorded(), found)
    print(differences or "all calls are as recorded")
    return bool(differences)


sys.exit(main())
