"""The remedy for a mount that AppArmor denies. Ubuntu 25.04 and later let fusermount3 mount in only a few places."""

import os
import shlex
from pathlib import Path

PROFILE = "/etc/apparmor.d/fusermount3"
LOCAL_RULES = "/etc/apparmor.d/local/fusermount3"


def apparmor_advice(error: str, state_dir: Path) -> str:
    """Return what to append to an error of fusermount3, or ''. `state_dir` is the driver's."""
    if "Permission denied" not in error:
        return ""
    data_dir = os.path.realpath(state_dir.parent.parent)
    rule = f'mount fstype=fuse.rclone options=(nosuid,nodev,rw) -> "{data_dir}/**/",'
    return (
        ". If the node has AppArmor, as Ubuntu does, allow the mount there: "
        f"echo {shlex.quote(rule)} >> {LOCAL_RULES} && apparmor_parser --replace {PROFILE}"
    )
