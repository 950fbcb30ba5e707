"""The machines that are meant to be in the ensemble, and ZooKeeper's configuration of them. Pure."""

import json
import re
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from enum import StrEnum


class State(StrEnum):
    """Only an ADMITTED member belongs in the configuration."""

    JOINING = "joining"
    ADMITTED = "admitted"
    LEAVING = "leaving"


class Role(StrEnum):
    """A member's role, in the words of ZooKeeper's configuration."""

    VOTER = "participant"
    OBSERVER = "observer"


Roles = Mapping[int, Role]
"""A configuration, by member id."""


@dataclass(frozen=True, slots=True)
class Member:
    """One server. `name` is its machine's Node. It serves clients at `port`, and peers at the next two ports."""

    id: int
    name: str
    address: str
    port: int
    state: State = State.ADMITTED

    @property
    def server(self) -> str:
        """The address for clients."""
        return f"{self.address}:{self.port}"

    def config_line(self, role: Role) -> str:
        """Return its line in the dynamic configuration. The line has no client port, which would be plaintext."""
        return f"server.{self.id}={self.address}:{self.port + 1}:{self.port + 2}:{role}"


@dataclass(frozen=True, slots=True)
class Roster:
    """The members, by id. No id is reused, so a removed member that returns is not mistaken for its replacement."""

    members: tuple[Member, ...]
    next_id: int

    @classmethod
    def decode(cls, data: bytes) -> Roster:
        """Read a roster. Raises ValueError, KeyError or TypeError."""
        fields = json.loads(data)
        members = (Member(**entry | {"state": State(entry["state"])}) for entry in fields["members"])
        return cls(tuple(members), fields["next_id"])

    def encode(self) -> bytes:
        """Return the stored form."""
        return json.dumps(asdict(self)).encode()

    def get(self, member_id: int) -> Member | None:
        """Return the member with an id."""
        return next((member for member in self.members if member.id == member_id), None)

    def named(self, name: str) -> Member | None:
        """Return the member of a Node."""
        return next((member for member in self.members if member.name == name), None)

    def with_member(self, member: Member) -> Roster:
        """Return the roster with a member added or updated."""
        members = sorted((*self.without(member).members, member), key=lambda other: other.id)
        return Roster(tuple(members), max(self.next_id, member.id + 1))

    def without(self, member: Member) -> Roster:
        """Return the roster without a member."""
        return replace(self, members=tuple(other for other in self.members if other.id != member.id))

    def with_servers(self, config: str) -> Roster:
        """Return the roster with the servers that only a dynamic configuration has. They are named by their address."""
        roster = self
        for member_id, address, peer_port in re.findall(r"^server\.(\d+)=([^:]+):(\d+):", config, re.MULTILINE):
            if roster.get(int(member_id)) is None:
                roster = roster.with_member(Member(int(member_id), address, address, int(peer_port) - 1))
        return roster

    def config_lines(self, roles: Roles) -> list[str]:
        """Return the dynamic configuration for these roles."""
        return [member.config_line(roles[member.id]) for member in self.members if member.id in roles]


def parse_roles(config: str) -> dict[int, Role]:
    """Return the roles in a dynamic configuration."""
    found = re.findall(r"^server\.(\d+)=.*:(participant|observer)\b", config, re.MULTILINE)
    return {int(member_id): Role(role) for member_id, role in found}


def parse_version(config: str) -> int:
    """Return the version of a dynamic configuration that ZooKeeper has served."""
    return int(config.rpartition("version=")[2], 16)
