"""Waits until the nodes have created or removed holds, so that a script can then run `docker volume prune` or `rm`.

A hold is a Docker container that is never started, and keeps a service's volumes and image in use. See `guard`.
"""

import time
from collections.abc import Callable
from contextlib import suppress

from windlass import ForbiddenError, Obj
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.objects import has_condition
from windlass_compose.commands.target import Target, report
from windlass_compose.guard.plan import HoldPlan
from windlass_compose.guard.requests import Hold, is_confirmed, wanted_holds
from windlass_compose.names import object_name
from windlass_compose.status import WORKLOADS

POLL_SECONDS = 0.2
WAIT_SECONDS = 20.0


def until_held(target: Target) -> None:
    """Return when Docker holds the volumes of the project's services."""
    namespace = target.scope.namespace
    with suppress(ForbiddenError):  # the node creates the holds even if the user may not observe that
        claims = target.scope.items(PERSISTENTVOLUMECLAIMS)
        if not claims:
            return
        stored = target.scope.within("").items(PERSISTENTVOLUMES)
        volumes = {volume["metadata"]["name"]: volume for volume in stored}
        plan = HoldPlan(namespace, target.objects(list(WORKLOADS.values())), (), claims, volumes)

        def is_done(node: Obj) -> bool:
            needed = {key: hold.volumes for key, hold in plan.holds_on(node).items() if hold.volumes}
            wanted = wanted_holds(node, namespace)
            is_requested = all(names <= wanted.get(key, Hold()).volumes for key, names in needed.items())
            return not needed or (is_requested and is_confirmed(node, namespace))

        _wait(target, is_done, "does not hold the project's volumes yet, so `docker volume prune` can delete them")


def until_released(target: Target, is_removed: Callable[[str], bool]) -> None:
    """Return when Docker holds nothing for the removed services or one-off pods, which `is_removed` knows by name."""
    namespace = target.scope.namespace
    prefix = f"{object_name(target.name)}/"

    def is_done(node: Obj) -> bool:
        held = (key.removeprefix(prefix) for key in wanted_holds(node, namespace) if key.startswith(prefix))
        return not any(map(is_removed, held)) and is_confirmed(node, namespace)

    with suppress(ForbiddenError):
        _wait(target, is_done, "still holds Docker volumes or images of the removed services")


def _wait(target: Target, is_done: Callable[[Obj], bool], problem: str) -> None:
    """Poll until all ready nodes are done or the time is up, then warn about each node that is not done."""
    deadline = time.monotonic() + WAIT_SECONDS
    while True:
        nodes = target.scope.within("").items(NODES)
        late = [node for node in nodes if not is_done(node)]
        if time.monotonic() > deadline or not any(has_condition(node, "Ready") for node in late):
            break
        time.sleep(POLL_SECONDS)
    for node in late:
        report(f"warning: node {node['metadata']['name']} {problem}; check it with `windlass status`")
