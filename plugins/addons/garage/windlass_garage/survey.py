"""What the servers report about themselves and about each other."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from windlass import Obj
from windlass.aio import every
from windlass.logs import get_logger
from windlass_garage.admin import Admin, GarageError

MAX_EXAMINED_BLOCKS = 100
"""An interrupted upload leaves only a few failed blocks, so more than these are taken as a lack of data."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Server:
    """A server that responds. The mappings are by Garage's IDs."""

    admin: Admin
    id: str
    node: str
    container: str
    layout_version: int
    roles: Mapping[str, str]
    """The node of each member."""
    draining: frozenset[str]
    """The former members whose files are still being copied to others."""
    connected: frozenset[str]
    """The servers that it reaches, with itself."""
    acknowledged: Mapping[str, int]
    """While a change of the layout is in progress, the latest version that each server knows."""
    lacks_blocks: bool
    total_bytes: int
    free_bytes: int


async def take_survey(admins: Sequence[Admin]) -> list[Server]:
    """Return the servers that respond. The first has the latest layout and the most connections."""
    servers = filter(None, await every(*map(_examine, admins)))
    return sorted(servers, key=lambda server: (-server.layout_version, -len(server.connected), server.node))


async def _examine(admin: Admin) -> Server | None:
    try:
        own_id = (await admin.call_local("GetNodeInfo"))["nodeId"]
        status = await admin.call("GetClusterStatus")
        history = await admin.call("GetClusterLayoutHistory")
        lacks_blocks = await _lacks_blocks(admin)
    except GarageError as error:
        log.debug("server_not_surveyed", error=str(error))
        return None
    peers = {peer["id"]: peer for peer in status["nodes"]}
    disk = peers[own_id].get("dataPartition")
    if disk is None:  # it has only just started
        return None
    return Server(
        admin=admin,
        id=own_id,
        node=admin.pod["spec"]["nodeName"],
        container=admin.pod["status"]["containerStatuses"][0].get("containerID", ""),
        layout_version=status["layoutVersion"],
        roles={key: peer["role"]["zone"] for key, peer in peers.items() if peer.get("role")},
        draining=frozenset(key for key, peer in peers.items() if peer["draining"]),
        connected=frozenset(key for key, peer in peers.items() if peer["isUp"]),
        acknowledged={key: tracker["ack"] for key, tracker in (history.get("updateTrackers") or {}).items()},
        lacks_blocks=lacks_blocks,
        total_bytes=disk["total"],
        free_bytes=disk["available"],
    )


async def _lacks_blocks(admin: Admin) -> bool:
    """Return whether a server has failed to fetch a part of a file. An interrupted upload may have parts nowhere."""
    needed = [error["blockHash"] for error in await admin.call_local("ListBlockErrors") if error["refcount"]]
    if len(needed) > MAX_EXAMINED_BLOCKS:
        return True
    for block in needed:
        try:
            for version in (await admin.call_local("GetBlockInfo", {"blockHash": block}))["versions"]:
                if await _is_complete(admin, version):
                    return True
        except GarageError as error:  # these calls need a quorum, and the server must be listed to get one
            if error.code != "NoSuchKey":
                return True
    return False


async def _is_complete(admin: Admin, version: Obj) -> bool:
    link = (version.get("backlink") or {}).get("object")
    if not link or version["versionDeleted"]:
        return False
    found = await admin.call("InspectObject", bucketId=link["bucketId"], key=link["key"])
    complete = [one["uuid"] for one in found["versions"] if not one["uploading"] and not one["aborted"]]
    return version["versionId"] in complete
