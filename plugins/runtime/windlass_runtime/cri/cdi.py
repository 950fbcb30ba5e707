"""The hooks and mount options of CDI devices on containerd.

CRI has no field for them. containerd can inject devices by name, but only since 1.7, by default only since 2.0, and
without CDI it ignores the names. So the edits are added to the OCI configuration that containerd stores with a created
container, through its own API. That works with every version, and needs no change of the daemon's settings.
"""

import json
from collections.abc import Mapping
from pathlib import PurePath
from typing import Any

from windlass_runtime.cri.client import CHANGE_SECONDS, CriClient
from windlass_runtime.linux.become import PATH


async def apply_edits(client: CriClient, container_id: str, edits: Mapping[str, Any]) -> None:
    """Edit a container that has not started. `edits` is a `CdiEdits` as a dictionary. Safe to repeat."""
    stored = (await client.call("Get", id=container_id)).container.spec
    edited = json.dumps(with_edits(json.loads(stored.value), edits)).encode()
    container = {"id": container_id, "spec": {"type_url": stored.type_url, "value": edited}}
    await client.call("Update", CHANGE_SECONDS, container=container, update_mask={"paths": ["spec"]})


def with_edits(spec: Mapping[str, Any], edits: Mapping[str, Any]) -> dict[str, Any]:
    """Return an OCI configuration with the edits that it lacks. Pure."""
    present = spec.get("hooks") or {}
    hooks = dict(present)
    for hook in edits["hooks"]:
        stage = hook["stage"]
        entry = _oci_hook(hook)
        if entry not in (present.get(stage) or ()):
            hooks[stage] = [*(hooks.get(stage) or ()), entry]
    mounts = [_with_options(mount, edits["mount_options"]) for mount in spec["mounts"]]
    if tmpfs := edits.get("tmpfs"):
        mounts = [mount for mount in mounts if mount["destination"] not in tmpfs]
        mounts += [{"destination": path, "type": "tmpfs", "source": "tmpfs", "options": tmpfs[path]} for path in tmpfs]
        mounts.sort(key=lambda mount: len(PurePath(mount["destination"]).parts))  # parents first
    return {**spec, "hooks": hooks, "mounts": mounts}


def _oci_hook(hook: Mapping[str, Any]) -> dict[str, Any]:
    # Without any variable, runc gives a hook those of the container, such as an image's LD_PRELOAD.
    env = hook["env"] or [f"PATH={PATH}"]
    entry = {"path": hook["path"], "args": hook["args"], "env": env, "timeout": hook["timeout_seconds"]}
    return {key: value for key, value in entry.items() if value}


def _with_options(mount: Mapping[str, Any], options: Mapping[str, list[str]]) -> Mapping[str, Any]:
    if mount["destination"] not in options:
        return mount
    return {**mount, "options": list(dict.fromkeys([*mount["options"], *options[mount["destination"]]]))}
