"""What `windlass why`, `status` and the notifications report about replicated files."""

from collections.abc import Iterator

from windlass import Obj
from windlass_diagnosis import Check, Problem
from windlass_garage.copies import State, members_of
from windlass_garage.names import BUCKETS, NAME, STORE, STORES, SYSTEM

PODS = f"`windlass why daemonset/{NAME} -n {SYSTEM}`"


def examine_store(store: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield the copies that are missing, and what keeps the store from changing."""
    status = store.get("status") or {}
    members = members_of(store)
    obstacle = [status["obstacle"]] if status.get("obstacle") else []
    down = _nodes(members, State.DOWN)
    if not members:
        yield Problem("StoreNotStarted", "The replicated files have not started.", f"See {PODS}.", obstacle)
    elif len(down) > 1:
        ids = [f"{member['node']} has the ID {member['id']}" for member in members if member["state"] == State.DOWN]
        cause = f"Files cannot be read or written, because their servers on {', '.join(down)} are down."
        fix = (
            "Start those machines. If they are lost, replace them, and list their IDs in `spec.lostMembers` of "
            f"filestore/{STORE}, which gives up the files that only they had."
        )
        yield Problem("CopiesUnavailable", cause, fix, [*ids, *obstacle], grace_seconds=None)
    elif down:
        cause = f"Files have only two of their three copies, because the server on {down[0]} is down."
        fix = f"Start that machine. If it is lost and still a node, run `windlass remove {down[0]}`. Then add another."
        yield Problem("CopyMissing", cause, fix, obstacle, grace_seconds=None)
    elif obstacle:
        cause = "The servers that keep the files cannot follow a change of the nodes."
        yield Problem("LayoutBlocked", cause, "Add a machine, or check `spec.nodeSelector`.", obstacle)

    lacking = _nodes(members, State.LACKING)
    if lacking:
        cause = f"Parts of files could not be copied to {', '.join(lacking)}."
        fix = f"Check the disks, and the logs of the pods of daemonset/{NAME} in {SYSTEM}."
        yield Problem("CopyFailed", cause, fix, grace_seconds=None)
    behind = [*_nodes(members, State.CATCHING_UP), *_nodes(members, State.REMOVED)]
    if behind:
        cause = "Some files may lack their third copy, which is being restored."
        fix = "Keep all machines running until `windlass get filestores` shows Complete."
        yield Problem("CatchingUp", cause, fix, [f"after a change on {', '.join(behind)}"], severity="warning")
    if status.get("fullNodes"):
        cause = f"No file can be added, because less than 15% of the disk is free on {', '.join(status['fullNodes'])}."
        fix = "Delete files, or enlarge the disk. The space of a deleted file is free after ten minutes."
        yield Problem("StoreFull", cause, fix, grace_seconds=None)


def _nodes(members: list[Obj], state: State) -> list[str]:
    return [member["node"] for member in members if member["state"] == state]


def examine_bucket(bucket: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield what a bucket waits for."""
    message = (bucket.get("status") or {}).get("message")
    if message:
        fix = "Have an administrator run `windlass why -A`. `windlass storage add NAME cluster://` creates the store."
        yield Problem("BucketNotReady", "The bucket cannot be configured.", fix, [message])


CHECKS = (Check("replicated files", STORES, examine_store), Check("buckets", BUCKETS, examine_bucket))
