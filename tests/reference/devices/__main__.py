"""Run the device scenario on a node, and compare its calls with the recording or record them. Requires root."""

import argparse
import asyncio
import sys

from tests.reference.csi.nodes import kubelet_node
from tests.reference.csi.recording import as_text, differences
from tests.reference.devices import recording

SETTLE_SECONDS = 2


def main():
    parser = argparse.ArgumentParser("python -m tests.reference.devices", description=__doc__)
    parser.add_argument("--node", choices=("process", "containerd", "docker", "kubernetes"), default="process")
    parser.add_argument("--record", action="store_true", help="run the real kubelet, and update the recording")
    options = parser.parse_args()
    is_kubelet = options.record or options.node == "kubernetes"
    with kubelet_node() if is_kubelet else recording.windlass_node(options.node) as node:
        found = asyncio.run(recording.run_scenario(node, SETTLE_SECONDS)).steps
    if options.record:
        recording.PATH.write_text(as_text(found))
    changes = differences(recording.recorded(), found)
    print(changes or "all calls are as recorded")
    return bool(changes)


sys.exit(main())
