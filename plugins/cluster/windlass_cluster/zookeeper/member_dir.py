"""The files of this machine's member, in DATA_DIR/zookeeper and DATA_DIR/pki/zookeeper."""

import re
import shutil
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass.store.managed import ManagedFiles
from windlass_cluster.zookeeper.roster import Member, Role, Roster, State, parse_roles

COMMON_NAME = "windlass-zookeeper"
"""The name in every certificate of the ensemble's CA. It is ZooKeeper's superuser."""
STATIC_CONFIG = "zoo.cfg"
DYNAMIC_CONFIG = "zoo.cfg.dynamic"
KEY_STORE = "keystore.pem"
TRUST_STORE = "truststore.pem"


class MemberDir:
    """The files of a member, three of which are markers.

    `founding`: the local roster is yet to replace the one in ZooKeeper. `recovering`: `windlass recover` has not
    finished; it lists the lost machines. `removed`: why this machine no longer belongs to the ensemble.
    """

    def __init__(self, data_dir: DataDir) -> None:
        self.data_dir = data_dir
        self.files = ManagedFiles(data_dir.root.absolute())
        self.directory = self.files.directory
        self.roster_file = self.directory / "members.json"
        self.founding = self.directory / "founding"
        self.recovering = self.directory / "recovering"
        self.removed = self.directory / "removed"
        self._member_file = self.directory / "member.json"

    @property
    def exists(self) -> bool:
        """Whether this machine has a member."""
        return self._member_file.exists()

    @property
    def member(self) -> Member:
        """The member, with its state in the local roster. Raises ConfigError."""
        (own,) = _read_roster(self._member_file).members
        return _read_roster(self.roster_file).get(own.id) or own

    @property
    def roster(self) -> Roster:
        """The roster as this machine last read it, plus any newer member that its JVM knows. Raises ConfigError."""
        roster = _read_roster(self.roster_file)
        with suppress(FileNotFoundError):  # a joining machine has no configuration yet
            return roster.with_servers(self.dynamic_config.read_text())
        return roster

    @property
    def peers(self) -> list[Member]:
        """The other members, except those that have not finished joining."""
        own = self.member
        return [peer for peer in self.roster.members if peer.id != own.id and peer.state is not State.JOINING]

    def remember(self, roster: Roster, own: Member) -> None:
        """Save the roster, and the list of servers from which the API server chooses.

        This machine's member comes first, because the loss of another machine does not affect it.
        """
        servers = [member.server for member in sorted(roster.members, key=lambda member: member.id != own.id)]
        write_if_changed(self.roster_file, roster.encode())
        write_if_changed(self.files.servers, "".join(f"{server}\n" for server in servers).encode())

    def create(self, own: Member, roster: Roster, config: Sequence[str]) -> None:
        """Configure a stopped member. Its data is kept."""
        self.remember(roster, own)
        write_private(self.directory / DYNAMIC_CONFIG, "".join(f"{line}\n" for line in config).encode())
        (self.directory / STATIC_CONFIG).unlink(missing_ok=True)  # it names the previous dynamic configuration
        for path in self.directory.glob(f"{DYNAMIC_CONFIG}.*"):
            path.unlink()
        write_private(self._member_file, Roster((own,), 0).encode())

    def found(self, own: Member) -> None:
        """Make a stopped member the only one of its ensemble."""
        own = replace(own, state=State.ADMITTED)
        next_id = self.roster.next_id if self.exists else 1
        write_private(self.founding, b"")
        self.create(own, Roster((), next_id).with_member(own), [own.config_line(Role.VOTER)])

    @property
    def dynamic_config(self) -> Path:
        """The dynamic configuration in use. ZooKeeper writes a file per version, and names it in the static one."""
        with suppress(FileNotFoundError):
            static = (self.directory / STATIC_CONFIG).read_text(errors="replace")
            found = re.search(r"^dynamicConfigFile=.*/(.+)$", static, re.MULTILINE)
            if found:
                return self.directory / found[1]
        return self.directory / DYNAMIC_CONFIG

    @property
    def roles(self) -> dict[int, Role]:
        """The configuration as this machine's member last saw it."""
        return parse_roles(self.dynamic_config.read_text())

    def issue_certificate(self, address: str, lifetime_seconds: int) -> None:
        """Issue the member's certificate unless it is current. The API server renews it."""
        authority = CertificateAuthority(self.files.pki, lifetime_seconds=lifetime_seconds)
        authority.revalidate()
        authority.issue("member", CertificateRequest(COMMON_NAME, hosts=(address,)))

    def discard_authority(self) -> None:
        """Delete the ensemble's CA, so that `issue_certificate` creates another."""
        _remove_tree(self.files.pki)

    def key_stores(self) -> dict[Path, bytes]:
        """Return the contents of the JVM's key store, which has both the key and the certificate, and trust store."""
        tls = {name: Path(path).read_bytes() for name, path in self.files.tls.items()}
        return {self.directory / KEY_STORE: tls["key"] + tls["cert"], self.directory / TRUST_STORE: tls["ca"]}

    @property
    def has_current_certificates(self) -> bool:
        """Whether the JVM was last started with the certificates that are in `pki` now."""
        return all(_read(path) == content for path, content in self.key_stores().items())

    def delete(self) -> None:
        """Delete a stopped member with its data and its keys."""
        self._member_file.unlink(missing_ok=True)
        _remove_tree(self.directory)
        self.discard_authority()


def write_if_changed(path: Path, content: bytes) -> None:
    """Write a private file, unless it has that content."""
    if _read(path) != content:
        write_private(path, content)


def _read(path: Path) -> bytes | None:
    return path.read_bytes() if path.exists() else None


def _remove_tree(path: Path) -> None:
    if path.exists():
        shutil.rmtree(path)


def _read_roster(path: Path) -> Roster:
    try:
        return Roster.decode(path.read_bytes())
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise ConfigError(
            f"{path} is missing or damaged ({error}); "
            "replace this machine, or restore a backup into a new data directory"
        ) from error
