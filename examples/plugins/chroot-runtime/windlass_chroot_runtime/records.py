"""The driver's state on disk, and its conversion to CRI's statuses. A restarted agent recovers from it."""

import hashlib
import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, SandboxStatus


def id_of(*parts: object) -> str:
    """Return a deterministic ID, which makes creation idempotent."""
    return hashlib.sha256("/".join(map(str, parts)).encode()).hexdigest()


def read(path: Path) -> dict[str, Any]:
    """Return a JSON file's content, or {} if it does not exist."""
    try:
        found: dict[str, Any] = json.loads(path.read_text())
    except FileNotFoundError:
        return {}
    return found


def write(path: Path, content: Mapping[str, Any]) -> None:
    """Write a file atomically."""
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    new = path.with_suffix(".new")
    new.write_text(json.dumps(content))
    new.rename(path)


def touch(path: str) -> None:
    """Create an empty file if it does not exist."""
    Path(path).touch()


def is_alive(pid: int) -> bool:
    """Return whether a process exists and is not a zombie."""
    try:
        return ") Z " not in Path(f"/proc/{pid}/stat").read_text()
    except FileNotFoundError, ProcessLookupError:
        return False


def is_namespace(path: str) -> bool:
    """Return whether a named network namespace exists. It is a mount, and a crash may leave only its mount point."""
    return os.path.ismount(path)


def sandbox_status(directory: Path) -> SandboxStatus | None:
    """Return a sandbox's status from its directory. After a reboot it is not ready, because its namespace is lost."""
    config = read(directory / "config.json")
    if not config:
        return None
    netns = config["netns"]
    ready = not (directory / "stopped").exists() and (not netns or is_namespace(netns))
    return SandboxStatus(
        directory.name, ready, config["created_at"], config["labels"], netns_path=netns, attempt=config["attempt"]
    )


def container_status(directory: Path) -> ContainerStatus | None:
    """Return a container's status from its directory."""
    config, started, exited = (read(directory / f"{name}.json") for name in ("config", "started", "exited"))
    if not config:
        return None
    if started and not exited and not is_alive(started["keeper"]):
        exited = read(directory / "exited.json") or {"code": 137, "at": started["at"]}
    state = ContainerState.EXITED if exited else ContainerState.RUNNING if started else ContainerState.CREATED
    code = exited.get("code", 0)
    reason = "StartError" if "error" in exited else "Completed" if not code else "Error"
    return ContainerStatus(
        id=directory.name,
        sandbox_id=config["sandbox_id"],
        name=config["name"],
        attempt=config["attempt"],
        state=state,
        image=config["image"],
        image_id=id_of(config["image"]),
        created_at=config["created_at"],
        started_at=started.get("at", 0),
        finished_at=exited.get("at", 0),
        exit_code=code,
        reason=reason if exited else "",
        message=exited.get("error", ""),
        labels=config["labels"],
        pid=started.get("pid", 0),
    )
