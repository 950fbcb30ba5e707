"""The host's resolver configuration, read again whenever its files change."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from windlass.logs import get_logger
from windlass.plugin.hostfs.files import read_or_empty
from windlass_hostagent.pods.config.dns import DnsConfig, is_loopback, parse_resolv_conf

RESOLV_CONF = Path("/etc/resolv.conf")
UPLINK_FILES = (Path("/run/systemd/resolve/resolv.conf"), Path("/run/NetworkManager/no-stub-resolv.conf"))
"""Where systemd-resolved and NetworkManager list the servers behind their resolver on loopback."""
log = get_logger(__name__)


class HostDns:
    """Reads one resolv.conf. The uplink files are consulted for /etc/resolv.conf only, unless others are given."""

    def __init__(self, path: Path, uplink_files: Sequence[Path] | None = None) -> None:
        if uplink_files is None:
            uplink_files = UPLINK_FILES if path == RESOLV_CONF else ()
        self._paths = (path, *uplink_files)
        self._stamps: list[tuple[int, ...]] | None = None
        self._config = DnsConfig()
        self._logged: list[str] | None = None

    def config(self) -> DnsConfig:
        """Return the current configuration. A missing or unreadable file is an empty one."""
        stamps = [_stamp(path) for path in self._paths]
        if stamps != self._stamps:
            self._config = self._read()
            self._stamps = stamps
        return self._config

    def upstreams(self, own_addresses: Sequence[str]) -> list[str]:
        """Return the servers to which the node's DNS forwards, without its own addresses.

        A resolver on loopback comes first, because only it knows which domains belong to a VPN. Its uplinks follow
        for an agent in another network namespace.
        """
        config = self.config()
        servers = [
            server for server in dict.fromkeys([*config.nameservers, *config.uplinks]) if server not in own_addresses
        ]
        if servers != self._logged:
            self._logged = servers
            report = log.info if servers else log.warning
            report("dns_upstreams_changed", path=str(self._paths[0]), servers=servers)
        return servers

    def _read(self) -> DnsConfig:
        files = (parse_resolv_conf(read_or_empty(path)) for path in self._paths)
        config = next(files)
        if not all(map(is_loopback, config.nameservers)):
            return config
        for uplink in files:
            if uplink.nameservers:
                return replace(config, uplinks=uplink.nameservers) if config.nameservers else uplink
        return config


def _stamp(path: Path) -> tuple[int, ...]:
    try:
        status = path.stat()
    except OSError:
        return ()
    return status.st_ino, status.st_mtime_ns, status.st_ctime_ns, status.st_size
