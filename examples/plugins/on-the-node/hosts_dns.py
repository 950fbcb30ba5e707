"""Leaves DNS to a server on the node, such as `dnsmasq --hostsdir=DIRECTORY`, and writes a hosts file for it.

The directory is `dns_drivers/hosts-dns` in the agent's data directory. Only Services with a cluster IP get a name.
"""

import asyncio
from collections.abc import Callable, Sequence

from windlass import DriverRegistration, NodeContext, hookimpl
from windlass.plugin.interfaces.dns import NodeDnsConfig, ServiceView


class HostsDns:
    """A DNS driver that exports the names instead of answering queries."""

    def __init__(self, context: NodeContext) -> None:
        self._file = context.state_dir / "hosts"

    async def serve(self, config: NodeDnsConfig, view: ServiceView, ready: Callable[[Sequence[str]], None]) -> None:
        """Write the file again after each change."""
        changed = asyncio.Event()
        view.on_change(lambda _keys: changed.set())
        ready(config.addresses)
        while True:
            lines = [
                f"{address} {name}.{namespace}.svc.{config.domain}\n"
                for namespace, name in sorted(view.all_keys())
                for address in (view.service(namespace, name) or {}).get("spec", {}).get("clusterIPs", ())
                if address != "None"
            ]
            await asyncio.to_thread(self._write, "".join(lines))
            await changed.wait()
            changed.clear()

    def _write(self, text: str) -> None:
        self._file.parent.mkdir(parents=True, exist_ok=True)
        draft = self._file.with_name(".hosts")
        draft.write_text(text)
        draft.replace(self._file)


@hookimpl
def register_dns_drivers() -> list[DriverRegistration]:
    """Register the driver in place of the built-in one."""
    return [DriverRegistration("hosts-dns", HostsDns, replaces="dns_drivers/builtin")]
