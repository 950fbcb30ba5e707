"""Waits until removed services have left Docker, where a script's next command may need their names and networks."""

import time
from collections.abc import Collection

from windlass import Obj
from windlass.apis.resources import PODS
from windlass_compose.commands.target import Target, report
from windlass_compose.commands.waiting import POLL_SECONDS
from windlass_compose.markers import services_of
from windlass_compose.rollouts.pods import statuses_of

REMOVAL_SECONDS = 30


def until_names_are_free(target: Target, keys: Collection[str]) -> None:
    """Wait until these services have no pod on a Docker node. After a timeout, only warn."""
    deadline = time.monotonic() + REMOVAL_SECONDS
    while True:
        pods = filter(_is_in_docker, target.objects([PODS]))
        left = {key for pod in pods for key in services_of(pod) if key in keys}
        if not left:
            return
        if time.monotonic() > deadline:
            report(f"warning: Docker still has containers of {', '.join(sorted(left))}; check `windlass status`")
            return
        time.sleep(POLL_SECONDS)


def _is_in_docker(pod: Obj) -> bool:
    return any(status.get("containerID", "").startswith("docker://") for status in statuses_of(pod))
