"""Step: leave a sandbox no interface but loopback, as for Compose's `network_mode: none`. Safe to repeat."""

import json
from pathlib import Path

from windlass import NetworkDriverError
from windlass_hostagent.pod_fields import LOOPBACK_ONLY
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.hostnet.tools import run_tool

NO_NAMESPACE = (
    f"`network_mode: none` ({LOOPBACK_ONLY}) needs a network namespace, which the pod does not have; "
    "run the node as root, and do not set hostNetwork"
)


def leave_only_loopback(netns_path: str) -> None:
    """Remove the interfaces that the runtime has added. Blocks. Raises NetworkDriverError if a network would stay."""
    try:
        if not netns_path or Path(netns_path).samefile("/proc/thread-self/ns/net"):
            raise NetworkDriverError(NO_NAMESPACE)
        with entered(netns_path):
            for link in json.loads(run_tool("ip", "-json", "-details", "link", "show")):
                if "LOOPBACK" in link["flags"]:
                    run_tool("ip", "link", "set", "dev", link["ifname"], "up")
                elif "linkinfo" not in link:  # a card of the machine, which cannot be deleted
                    run_tool("ip", "link", "set", "dev", link["ifname"], "down")
                elif "link_netnsid" in link:  # the others lead to no other namespace
                    run_tool("ip", "link", "delete", "dev", link["ifname"])
    except (OSError, ValueError) as error:
        raise NetworkDriverError(f"the pod's interfaces cannot be removed: {error}") from error
