"""Turns IP forwarding on, limits the side effects, and turns it off again.

Forwarding is a host-wide setting. What it replaced is recorded in the node's state directory, because the process that
undoes it is not the one that enabled it. All functions block.

With dual stack, `accept_ra` rises from 1 to 2, so that existing links keep their IPv6 default route. A link that is
added later needs the same, unless NetworkManager or systemd-networkd handles its advertisements.
"""

import json
from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass, field
from pathlib import Path

SYSCTLS = Path("/proc/sys/net")
RECORD = "forwarding.json"


@dataclass(slots=True)
class _Record:
    """`previous`: sysctls and their values, in the order to restore them. `closed`: links that did not forward."""

    host: str
    links: list[str] = field(default_factory=list)
    previous: dict[str, str] = field(default_factory=dict)
    closed: dict[str, list[str]] = field(default_factory=dict)


def _load(state_dir: Path) -> _Record:
    """Return the record; an empty one after a reboot or in another network namespace."""
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    host = f"{boot} {Path('/proc/thread-self/ns/net').readlink()}"
    try:
        record = _Record(**json.loads((state_dir / RECORD).read_text()))
    except FileNotFoundError, ValueError, TypeError:
        return _Record(host)
    return record if record.host == host else _Record(host)


def _read(name: str) -> str:
    """Return a sysctl's value; '' if its link has been removed or lacks the IP version."""
    try:
        return (SYSCTLS / name).read_text().strip()
    except FileNotFoundError:
        return ""


def _write(name: str, value: str) -> None:
    if _read(name) not in {"", value}:
        (SYSCTLS / name).write_text(value)


def enable_forwarding(state_dir: Path, versions: Iterable[int], links: Collection[str]) -> dict[int, list[str]]:
    """Enable forwarding where it is off.

    Return, by IP version, those of the host's `links` that did not forward before.
    """
    record = _load(state_dir)
    for version in versions:
        conf = f"ipv{version}/conf"
        if _read(f"{conf}/all/forwarding") != "0":
            continue
        # Writing the host-wide switch overwrites each link's switch, and in IPv4 accept_redirects.
        names = [f"{conf}/{link}/forwarding" for link in ("all", "default", *links)]
        names += [f"{conf}/all/accept_redirects"] if version == 4 else []
        # A forwarding host ignores router advertisements, and loses its default route, unless accept_ra is 2.
        closed = [link for link in links if _read(f"{conf}/{link}/forwarding") == "0"]
        accept_ra = [f"{conf}/{link}/accept_ra" for link in closed]
        advertised = [name for name in accept_ra if _read(name) == "1"]
        current = {name: _read(name) for name in (*names, *advertised)}
        record.previous |= {name: value for name, value in current.items() if value}
        record.links = list(links)
        record.closed[str(version)] = closed
        state_dir.mkdir(parents=True, exist_ok=True)
        (state_dir / RECORD).write_text(json.dumps(asdict(record)))
        for name in advertised:
            _write(name, "2")
        _write(f"{conf}/all/forwarding", "1")
    return {int(version): closed for version, closed in record.closed.items()}


def restore_forwarding(state_dir: Path, virtual_links: Collection[str]) -> list[str]:
    """Undo `enable_forwarding`, unless a new virtual link, such as Docker's bridge, may rely on it.

    Return those links.
    """
    record = _load(state_dir)
    users = [link for link in virtual_links if link not in record.links] if record.previous else []
    if not users:
        for name, value in record.previous.items():
            _write(name, value)
    (state_dir / RECORD).unlink(missing_ok=True)
    return users


def ignore_router_advertisements(link: str) -> None:
    """Keep pods from changing the host's IPv6 addresses and routes through one of the cluster's links."""
    _write(f"ipv6/conf/{link}/accept_ra", "0")
