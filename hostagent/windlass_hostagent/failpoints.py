"""Failpoints: named places between two side effects where a test may kill, stop or fail the agent.

They are off unless the environment names some: `WINDLASS_FAILPOINTS=agent.after_create_container=crash`, separated by
commas. `crash` sends SIGKILL to this process, `hang` sends SIGSTOP, and `raise` raises a runtime error. `crash@3` acts
at the third hit. An unknown name is an error at start, so that a test cannot pass because of a typo.
"""

import os
import signal

from windlass import ConfigError, RuntimeDriverError

VARIABLE = "WINDLASS_FAILPOINTS"
ACTIONS = frozenset({"crash", "raise", "hang"})
NAMES = (
    "agent.before_run_sandbox",
    "agent.after_run_sandbox",
    "agent.after_attach_network",
    "agent.after_mount_volumes",
    "agent.after_pull_image",
    "agent.after_create_container",
    "agent.after_start_container",
    "agent.after_post_start",
    "agent.before_write_status",
    "agent.after_write_status",
    "agent.after_pre_stop",
    "agent.after_stop_container",
    "agent.after_detach_network",
    "agent.after_stop_sandbox",
    "agent.after_remove_sandbox",
    "agent.after_final_status",
    "agent.after_unmount_volumes",
    "agent.after_delete_pod",
)
"""The failpoints of every pod, in the order in which it passes them."""
RESIZE_NAMES = ("agent.after_allocate_resize", "agent.after_resize_container")
PAUSE_NAME = "agent.during_pause"
LAYER_NAME = "agent.after_keep_layer"

_armed: dict[str, tuple[str, int]] = {}
_hits: dict[str, int] = {}


def arm(text: str) -> None:
    """Arm the failpoints in `name=action[@count],...`, and disarm all others.

    Raises ConfigError for an invalid entry.
    """
    _armed.clear()
    _hits.clear()
    for part in filter(None, text.split(",")):
        name, _, action = part.partition("=")
        action, _, count = action.partition("@")
        if (
            name not in (*NAMES, *RESIZE_NAMES, PAUSE_NAME, LAYER_NAME)
            or action not in ACTIONS
            or not (count or "1").isdigit()
        ):
            raise ConfigError(f"{VARIABLE}: invalid failpoint {part!r}")
        _armed[name] = (action, int(count or 1))


def arm_from_environment() -> None:
    """Arm the failpoints in the environment. In production there are none."""
    arm(os.environ.get(VARIABLE, ""))


def fail_point(name: str) -> None:
    """Do nothing unless the failpoint is armed. The action `raise` raises RuntimeDriverError."""
    if name not in _armed:
        return
    action, count = _armed[name]
    _hits[name] = _hits.get(name, 0) + 1
    if _hits[name] != count:
        return
    if action == "raise":
        raise RuntimeDriverError(f"failpoint {name}")
    os.kill(os.getpid(), signal.SIGKILL if action == "crash" else signal.SIGSTOP)
