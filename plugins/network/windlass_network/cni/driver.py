"""The `cni` network: CNI plugins attach the pods, and Windlass connects the nodes.

CNI covers one pod's interface and nothing else. Routes to other nodes, masquerading, the host's firewall and an address
for cluster DNS come from the node part of the `bridge` driver. That part creates the bridge before the plugin `bridge`
would, because DNS needs its address before the first pod. With other plugins, such as `ptp`, the bridge has no ports.
In mode `external` the node part is left out, except that `metadata.py` keeps pods from the cloud's metadata.

With `conf_dir`, a pod installs the plugins, so `setup` succeeds without them and only `status` fails until they are
there.

`cniVersion` may be 0.3.0 to 1.1.0, without GC and STATUS. Plugins get the usual `K8S_POD_*` arguments, and can request
the capabilities `ipRanges`, `portMappings`, `bandwidth` and `io.kubernetes.cri.pod-annotations`. `portmap` is not
needed. Windlass fills in `dataDir`, `mtu`, `ipam.routes`, `isGateway` and `hairpinMode` where the list omits them. A
pod's addresses must be in the node's range.

- `conf_dir` is checked every two seconds. The first file by name that ends in `.conflist`, `.conf` or `.json` applies.
  With `mode = "vxlan"`, the plugin `bridge` then always uses `wl0`.
- After a change of the network's name, `host-local` waits for the node's older pods to be deleted.
- With an invalid list, a missing plugin, or a failing ADD while no pod is attached, the Node is not Ready.
- A call has 60 seconds, and is retried if it fails. DEL's error is in the agent's log.
- After `windlass down`, the empty `CNI-*` chains of `portmap` and `firewall` stay.
"""

import asyncio
import ipaddress
import re
import shutil
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from pyroute2.iproute import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from windlass import NetworkDriverError, NetworkInUseError
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.degradation import Degradation
from windlass.plugin.interfaces.network import Attachment, NetworkPod, NodeNetworkConfig, NodePeer
from windlass_hostlib.host_access import HostAccess
from windlass_network.bridge import links
from windlass_network.bridge.driver import DEFAULT_BRIDGE, BridgeDriver
from windlass_network.bridge.modes import VXLAN
from windlass_network.cni import conflist, metadata
from windlass_network.cni.attachments import Attachments, Record, namespace_identity
from windlass_network.cni.conflist import BIN_DIRS, EXTERNAL
from windlass_network.netlink import in_thread

THREADS = 4
POD_LINKS = re.compile(r"veth[0-9a-f]{8}")
"""How the standard plugins name the host's end of a pod's interface."""


async def _run_plugins[T](function: Callable[..., T], *arguments: Any) -> T:
    """Run one sandbox's operation in a thread of its own.

    In a shared pool, a few plugins that hang would block every pod.
    """
    pool = ThreadPoolExecutor(1, thread_name_prefix="cni-plugin")
    try:
        return await in_thread(pool, function, *arguments)
    finally:
        pool.shutdown(wait=False)


class CniDriver:
    """The driver. `section` has the keys of `CniSchema`."""

    def __init__(self, section: Mapping[str, Any]) -> None:
        self._section = section
        self._conf_dir: str = section.get("conf_dir", "")
        self._mode = section.get("mode", EXTERNAL if self._conf_dir else VXLAN)
        self._bin_dirs = list(section.get("bin_dirs", BIN_DIRS))
        self._pool = ThreadPoolExecutor(THREADS, thread_name_prefix="cni")
        self._config: NodeNetworkConfig | None = None
        self._attachments: Attachments | None = None
        self._node: BridgeDriver | None = None
        self._access = HostAccess()
        self._metadata = metadata.MetadataTable()
        self._pod_ips: dict[str, Sequence[str]] = {}
        """By sandbox, the pod's addresses. In mode `external` they may be outside the cluster's ranges."""
        self._metadata_lock = asyncio.Lock()
        self._bridge = ""
        self._unbridged = False
        self._failures: dict[str, str] = {}
        """By sandbox, the errors which show that no pod can be attached. The agent retries each until it deletes it."""

    def _ready(self) -> tuple[NodeNetworkConfig, Attachments]:
        if self._config is None or self._attachments is None:
            raise NetworkDriverError("the node's pod network has not been set up")
        return self._config, self._attachments

    def _directory(self) -> Path:
        return Path(self._ready()[0].state_dir).absolute() / "cni"

    def _load(self) -> conflist.Conflist:
        """Read the configuration, which may change at any time, and check that it can work here."""
        if self._conf_dir:
            found = conflist.load_first(self._conf_dir)
            found = found.on_bridge(self._bridge) if self._bridge else found  # the node's bridge is older than the list
        else:
            found = conflist.load(self._section.get("conflist", ""))
        for name in found.programs():
            conflist.find_program(name, self._bin_dirs)
        if self._mode != EXTERNAL and any(plugin.get("ipMasq") for plugin in found.plugins):
            raise NetworkDriverError(
                f'{found.source}: remove "ipMasq", which hides the addresses of pods from other nodes; Windlass '
                "masquerades the traffic that leaves the cluster"
            )
        if self._bridge and not self._conf_dir:
            wanted = self._bridge_for(found.bridge)
            if wanted != self._bridge:
                raise NetworkDriverError(
                    f"{found.source} needs {f'the bridge {wanted}' if wanted else 'no bridge'}, but the node was "
                    f"set up with {self._bridge}; undo the change, or run `windlass down` and `windlass up`"
                )
        return found

    def _is_unbridged(self) -> bool:
        """Return whether pods get links outside the bridge, as with `ptp`. A broken configuration changes nothing."""
        with suppress(NetworkDriverError):
            self._unbridged = not self._load().bridge
        return self._unbridged

    def _bridge_for(self, configured: str) -> str:
        return "" if self._mode == EXTERNAL else configured or DEFAULT_BRIDGE

    async def check_host(self) -> str:
        """Return what is wrong with the configuration or missing on this machine, or ''."""
        try:
            if not self._conf_dir:
                await in_thread(self._pool, self._load)
        except NetworkDriverError as error:
            return str(error)
        return ""

    async def setup(self, config: NodeNetworkConfig) -> None:
        """Set up the node part.

        A node keeps its bridge until `teardown`, which must work with a broken configuration.
        """
        if not config.pod_cidrs:
            raise NetworkDriverError(f"node {config.node_name} has no podCIDR")
        self._config = config
        self._attachments = self._attachments or Attachments(Path(config.state_dir) / "cni" / "attachments")
        self._bridge = await in_thread(self._pool, self._claim_bridge)
        if self._bridge:
            self._node = self._node or BridgeDriver(
                bridge=self._bridge,
                mtu=self._section.get("mtu", 0),
                mode=VXLAN if self._mode == EXTERNAL else self._mode,
                masquerade=self._section.get("masquerade", True),
                pod_links=POD_LINKS,
                is_unbridged=self._is_unbridged,
            )
            await self._node.set_access(self._access)
            await self._node.setup(config)
        else:
            records = await in_thread(self._pool, self._attachments.records)
            self._pod_ips |= {record.sandbox_id: record.ips for record in records if record.result is not None}
            await self._guard_metadata()

    async def set_access(self, access: HostAccess) -> None:
        """Apply what pods may reach, and who may reach them."""
        self._access = access
        if self._node is not None:
            await self._node.set_access(access)
        await self._guard_metadata()

    async def _guard_metadata(self) -> None:
        if self._config is None or self._mode != EXTERNAL or self._bridge:
            return
        async with self._metadata_lock:
            pod_ips = [ip for ips in self._pod_ips.values() for ip in ips]
            wanted = metadata.ruleset(self._config, pod_ips, self._access.metadata_clients)
            await in_thread(self._pool, self._metadata.sync, wanted)

    def _claim_bridge(self) -> str:
        """Return the node's bridge, after recording it; '' if it has none."""
        record = self._directory() / "bridge"
        recorded = record.read_text() if record.exists() else ""
        bridge = recorded or self._bridge_for("" if self._conf_dir else self._load().bridge)
        if bridge:
            with IPRoute() as netlink:
                links.check_owner(netlink, bridge, self._ready()[0].state_dir)
                if links.is_foreign(netlink, bridge):
                    raise NetworkInUseError(
                        f'interface {bridge} belongs to another program: set another "bridge" in the CNI '
                        f'configuration, or mode = "{EXTERNAL}" to use it as it is'
                    )
        if bridge != recorded:
            write_atomically(record, bridge, sync=True)
        return bridge

    async def set_peers(self, peers: Sequence[NodePeer]) -> None:
        """Route to exactly these nodes' pods, and accept their traffic."""
        if self._node is not None:
            await self._node.set_peers(peers)

    def node_addresses(self) -> Sequence[str]:
        """Return the pods' gateways."""
        return self._node.node_addresses() if self._node is not None else ()

    def dns_addresses(self) -> Sequence[str]:
        """Return the gateways, or the node's own address if a DaemonSet's plugin connects the pods."""
        return [self._ready()[0].node_ip] if self._conf_dir and self._node is None else self.node_addresses()

    async def degradations(self) -> Sequence[Degradation]:
        """Return the features that the host's configuration breaks."""
        return await self._node.degradations() if self._node is not None else self._metadata.degradations

    async def add(self, sandbox_id: str, netns_path: str) -> Attachment:
        """Attach a sandbox whose pod is unknown."""
        return await self._attach(sandbox_id, netns_path, None)

    async def add_for_pod(self, sandbox_id: str, netns_path: str, pod: NetworkPod) -> Attachment:
        """Run ADD, unless it has succeeded for this namespace before."""
        return await self._attach(sandbox_id, netns_path, pod)

    async def _attach(self, sandbox_id: str, netns_path: str, pod: NetworkPod | None) -> Attachment:
        attachment = await _run_plugins(self._add, sandbox_id, netns_path, pod)
        self._pod_ips[sandbox_id] = attachment.ips
        await self._guard_metadata()
        return attachment

    def _add(self, sandbox_id: str, netns_path: str, pod: NetworkPod | None) -> Attachment:
        _, attachments = self._ready()
        identity = namespace_identity(netns_path)
        if not identity:
            raise NetworkDriverError(f"the network namespace {netns_path} of sandbox {sandbox_id} does not exist")
        with attachments.lock(sandbox_id):
            known = attachments.find(sandbox_id)
            if known is not None and known.result is not None and known.netns_identity == identity:
                return Attachment(sandbox_id, known.ips)
            attachments.delete(sandbox_id)
            record = self._plan(sandbox_id, netns_path, identity, pod)
            try:
                attachments.add(record)
                self._check_addresses(record.ips)
                links.finish_sandbox(netns_path, record.ips)
                attachments.save(record)
            except (NetworkDriverError, NetlinkError, OSError) as error:
                attachments.delete(sandbox_id)
                if self._fails_for_all(record, pod):
                    self._failures[sandbox_id] = str(error)
                else:
                    self._failures.pop(sandbox_id, None)
                raise
            self._failures.clear()
            return Attachment(sandbox_id, record.ips)

    def _fails_for_all(self, failed: Record, pod: NetworkPod | None) -> bool:
        """Return whether a failed ADD means that the node has no pod network, as when a plugin's daemon is down.

        A Node that is not Ready loses its pods. So a node with an attached pod never counts, and neither does a failure
        that a pod's own annotations or ports cause.
        """
        _, attachments = self._ready()
        if any(record.result is not None and record.has_namespace for record in attachments.records()):
            return False
        if pod is None or not (pod.annotations or pod.port_mappings):
            return True
        try:
            attachments.add(self._plan(failed.sandbox_id, failed.netns_path, failed.netns_identity, None))
        except NetworkDriverError:
            return True
        finally:
            attachments.delete(failed.sandbox_id)
        return False

    def _plan(self, sandbox_id: str, netns_path: str, identity: str, pod: NetworkPod | None) -> Record:
        found = self._load()
        mtu = self._node.pod_mtu if self._node is not None else 0
        plugins = conflist.for_node(found, self._ready()[0].pod_cidrs, self._directory() / "host-local", mtu)
        if name := conflist.lease_pool(plugins):
            pools = {conflist.lease_pool(record.plugins) for record in self._ready()[1].records()}
            if former := max(pools - {name, ""}, default=""):
                raise NetworkDriverError(
                    f'{found.source}: the network was renamed from "{former}" to "{name}", so host-local would assign '
                    "the addresses of running pods again; restore the name, or drain the node"
                )
        arguments = f"IgnoreUnknown=1;K8S_POD_INFRA_CONTAINER_ID={sandbox_id}"
        if pod is not None:
            conflist.add_pod(plugins, pod)
            arguments += f";K8S_POD_NAMESPACE={pod.namespace};K8S_POD_NAME={pod.name};K8S_POD_UID={pod.uid}"
        return Record(sandbox_id, netns_path, identity, plugins, self._bin_dirs, arguments, found.supports_check)

    def _check_addresses(self, ips: Sequence[str]) -> None:
        cidrs = self._ready()[0].pod_cidrs
        for ip in ips if self._node is not None else ():
            if not any(ipaddress.ip_address(ip) in ipaddress.ip_network(cidr) for cidr in cidrs):
                raise NetworkDriverError(
                    f"the CNI plugins assigned {ip}, "
                    f"but other nodes route only {', '.join(cidrs)} to this node; remove "
                    f'"subnet" and "ranges" from "ipam", or set mode = "{EXTERNAL}"'
                )

    async def check(self, sandbox_id: str, netns_path: str) -> Attachment:
        """Run CHECK."""
        _, attachments = self._ready()

        def work() -> Attachment:
            with attachments.lock(sandbox_id):
                record = attachments.find(sandbox_id)
                if record is None or record.result is None or record.netns_identity != namespace_identity(netns_path):
                    raise NetworkDriverError(f"sandbox {sandbox_id} is not attached")
                attachments.check(record)
                return Attachment(sandbox_id, record.ips)

        return await _run_plugins(work)

    async def delete(self, sandbox_id: str, netns_path: str) -> None:  # noqa: ARG002 - the record has the path
        """Run DEL with the input of ADD."""
        _, attachments = self._ready()

        def work() -> None:
            with attachments.lock(sandbox_id):
                self._failures.pop(sandbox_id, None)
                attachments.delete(sandbox_id)

        await _run_plugins(work)
        self._pod_ips.pop(sandbox_id, None)

    async def gc(self, valid_sandbox_ids: Sequence[str]) -> None:
        """Run DEL for every other sandbox. One failure does not stop the others."""
        errors = []
        records = await in_thread(self._pool, self._ready()[1].records)

        async def delete(sandbox_id: str) -> None:
            try:
                await self.delete(sandbox_id, "")
            except NetworkDriverError as error:
                errors.append(f"sandbox {sandbox_id}: {error}")

        await asyncio.gather(*map(delete, {record.sandbox_id for record in records} - set(valid_sandbox_ids)))
        if errors:
            raise NetworkDriverError("; ".join(errors))

    async def watch_damage(self) -> AsyncIterator[None]:
        """Yield when another program may have changed the rules of the node part."""
        if self._node is not None:
            async for _ in self._node.watch_damage():
                yield

    async def status(self) -> None:
        """Raise if the node part is damaged, the configuration or a plugin is unusable, or no pod can be attached."""
        self._ready()
        if self._node is not None:
            await self._node.status()
        await self._guard_metadata()
        await in_thread(self._pool, self._load)
        if failures := list(self._failures.values()):
            raise NetworkDriverError(f"no pod can be attached: {failures[0]}")

    async def teardown(self) -> None:
        """Detach every sandbox and remove the node part. The records stay if a plugin fails."""
        if self._config is None:
            return
        try:
            await self.gc(())
        finally:
            if self._node is not None:
                await self._node.teardown()
            await in_thread(self._pool, self._metadata.remove)
        await in_thread(self._pool, shutil.rmtree, self._directory(), True)
        self._config = None
        self._attachments = None
        self._node = None
        self._bridge = ""
