"""A WireGuard link: the kernel's, or else that of `wireguard-go`, which outlives the agent. All calls block."""

import base64
import errno
import socket
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from pyroute2.netlink.exceptions import NetlinkError
from pyroute2.netlink.generic.wireguard import WireGuard

from windlass import NetworkDriverError
from windlass.plugin.hostfs.daemons import starting_daemon
from windlass.plugin.hostfs.packages import install_hint
from windlass_hostlib.hostnet.tools import TIMEOUT_SECONDS, find_tool
from windlass_network.netlink import index_of
from windlass_network.wireguard.plan import Endpoint

SOCKETS = Path("/var/run/wireguard")
KEEPALIVE_SECONDS = 25
"""It keeps a NAT's mapping while the agent, which probes more often, is not running."""
MISSING = f"the kernel has no WireGuard; {install_hint('wireguard-go')}"


class Session(NamedTuple):
    """What a device knows about a peer. `handshake` is in Unix seconds, or 0."""

    endpoint: Endpoint | None = None
    received_bytes: int = 0
    handshake: int = 0


class Device(Protocol):
    """Keys are in Base64. The methods raise OSError and NetlinkError."""

    def configure(self, private_key: str, port: int) -> None:
        """Set the own key and port. The same values again change nothing."""

    def sessions(self) -> dict[str, Session]:
        """Return the peers by their keys."""

    def set_peer(self, key: str, endpoint: Endpoint | None = None, ranges: Sequence[str] | None = None) -> None:
        """Add or change a peer. It may send only from `ranges`, and gets what is sent to them."""

    def remove_peer(self, key: str) -> None:
        """Remove a peer, and end its session."""


def open_device(netlink: Any, name: str) -> Device:
    """Create the link if it is missing. Raises NetworkDriverError."""
    if index_of(name) is None:
        try:
            netlink.link("add", ifname=name, kind="wireguard")
        except NetlinkError as error:
            if error.code != errno.EOPNOTSUPP:
                raise
            _start_userspace(name)
    kind = netlink.link("get", ifname=name)[0].get(("linkinfo", "kind"))
    return KernelDevice(name) if kind == "wireguard" else UserspaceDevice(name)


def _start_userspace(name: str) -> None:
    """Start the daemon, which exits when its link is deleted."""
    program = find_tool("wireguard-go")
    if program is None:
        raise NetworkDriverError(MISSING)
    quiet: dict[str, Any] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
    try:
        with starting_daemon():
            subprocess.run(  # noqa: S603 - a fixed tool, no shell
                [program, name], env={}, cwd="/", start_new_session=True, timeout=TIMEOUT_SECONDS, check=True, **quiet
            )
    except subprocess.SubprocessError as error:
        raise NetworkDriverError(f"wireguard-go did not start; `wireguard-go -f {name}` shows why") from error


class KernelDevice:
    """Uses generic netlink."""

    def __init__(self, name: str) -> None:
        self._name = name

    def _set(self, **values: Any) -> None:
        with WireGuard() as wireguard:
            wireguard.set(self._name, **values)

    def configure(self, private_key: str, port: int) -> None:
        """See `Device`."""
        self._set(private_key=private_key, listen_port=port)

    def sessions(self) -> dict[str, Session]:
        """See `Device`. A peer with many ranges continues in the next message, where it has only its key."""
        with WireGuard() as wireguard:
            peers = [peer for part in wireguard.info(self._name) for peer in part.get_attr("WGDEVICE_A_PEERS") or ()]
        return {
            peer.get_attr("WGPEER_A_PUBLIC_KEY").decode(): Session(
                _endpoint_of(peer),
                peer.get_attr("WGPEER_A_RX_BYTES"),
                peer.get_attr("WGPEER_A_LAST_HANDSHAKE_TIME")["tv_sec"],
            )
            for peer in peers
            if peer.get_attr("WGPEER_A_RX_BYTES") is not None
        }

    def set_peer(self, key: str, endpoint: Endpoint | None = None, ranges: Sequence[str] | None = None) -> None:
        """See `Device`."""
        peer: dict[str, Any] = {"public_key": key}
        if endpoint:
            peer |= {"endpoint_addr": endpoint.address, "endpoint_port": endpoint.port}
        if ranges is not None:
            peer |= {"allowed_ips": ranges, "replace_allowed_ips": True, "persistent_keepalive": KEEPALIVE_SECONDS}
        self._set(peer=peer)

    def remove_peer(self, key: str) -> None:
        """See `Device`."""
        self._set(peer={"public_key": key, "remove": True})


class UserspaceDevice:
    """Uses the text protocol that WireGuard defines for its userspace implementations."""

    def __init__(self, name: str) -> None:
        self._path = SOCKETS / f"{name}.sock"

    def _call(self, lines: Iterable[str]) -> list[tuple[str, str]]:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(TIMEOUT_SECONDS)
            connection.connect(str(self._path))
            connection.sendall("\n".join([*lines, "", ""]).encode())
            with connection.makefile() as stream:
                pairs = [line.partition("=")[::2] for line in iter(lambda: stream.readline().strip(), "")]
        if code := abs(int(dict(pairs[-1:]).get("errno", errno.EIO))):
            raise OSError(code, f"wireguard-go: {errno.errorcode.get(code, code)}")
        return pairs

    def configure(self, private_key: str, port: int) -> None:
        """See `Device`. Setting the same port again would reopen the socket."""
        is_listening = ("listen_port", str(port)) in self._call(["get=1"])
        self._call(["set=1", f"private_key={_hex(private_key)}", *([] if is_listening else [f"listen_port={port}"])])

    def sessions(self) -> dict[str, Session]:
        """See `Device`."""
        peers: dict[str, dict[str, str]] = {}
        values: dict[str, str] = {}
        for name, value in self._call(["get=1"]):
            if name == "public_key":
                values = peers[base64.b64encode(bytes.fromhex(value)).decode()] = {}
            values[name] = value
        return {
            key: Session(
                _endpoint(peer.get("endpoint", "")), int(peer["rx_bytes"]), int(peer["last_handshake_time_sec"])
            )
            for key, peer in peers.items()
        }

    def set_peer(self, key: str, endpoint: Endpoint | None = None, ranges: Sequence[str] | None = None) -> None:
        """See `Device`."""
        lines = ["set=1", f"public_key={_hex(key)}", *([f"endpoint={endpoint}"] if endpoint else [])]
        if ranges is not None:
            lines += ["replace_allowed_ips=true", *(f"allowed_ip={network}" for network in ranges)]
            lines.append(f"persistent_keepalive_interval={KEEPALIVE_SECONDS}")
        self._call(lines)

    def remove_peer(self, key: str) -> None:
        """See `Device`."""
        self._call(["set=1", f"public_key={_hex(key)}", "remove=true"])


def _hex(key: str) -> str:
    return base64.b64decode(key).hex()


def _endpoint(text: str) -> Endpoint | None:
    address, _, port = text.rpartition(":")
    return Endpoint(address.strip("[]"), int(port)) if address else None


def _endpoint_of(peer: Any) -> Endpoint | None:
    found = peer.get_attr("WGPEER_A_ENDPOINT")
    return Endpoint(found["addr"], found["port"]) if found else None
