"""Runs the scenario, and stores the real kubelet's transcript."""

import json
from contextlib import contextmanager
from pathlib import Path

from tests.reference.csi import nodes
from tests.reference.devices.objects import cdi_specifications
from tests.reference.devices.scenario import Scenario
from windlass.client import Client, load_kubeconfig

PATH = Path(__file__).with_name("recorded.json")


@contextmanager
def windlass_node(runtime):
    """Run Windlass with the drivers' CDI specifications. The kubelet's containerd 1.6 ignores CDI names."""
    with nodes.windlass_node(runtime) as node:
        node.cdi_dir.mkdir()
        for number, specification in enumerate(cdi_specifications()):
            (node.cdi_dir / f"{number}.json").write_text(json.dumps(specification))
        yield node


async def run_scenario(node, settle_seconds=0):
    """Run the scenario on a node, and return it."""
    transport = load_kubeconfig(node.kubeconfig)
    try:
        scenario = Scenario(Client(transport), node, settle_seconds)
        await scenario.run()
    finally:
        await transport.close()
    return scenario


def recorded():
    return json.loads(PATH.read_text())
