"""Records the postStart hooks that have not finished, so that a new agent runs them again.

A hook ends with its agent, but its container keeps running, and would otherwise become ready without it. The record
need not survive a power failure, because the container does not.
"""

from pathlib import Path

from windlass import Obj, RuntimeDriverError
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.termination_message import attempt_dir


class PendingHook:
    """The postStart hook of one attempt of a container. Without such a hook, no file is touched."""

    def __init__(self, context: AgentContext, pod: Obj, container: Obj, attempt: int) -> None:
        self._path: Path | None = None
        if (container.get("lifecycle") or {}).get("postStart") is not None:
            self._path = attempt_dir(context, pod["metadata"]["uid"], container["name"], attempt) / "post-start"

    def record(self) -> None:
        """Record the hook before its container starts. Raises RuntimeDriverError."""
        if self._path is None:
            return
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            self._path.touch()
        except OSError as error:
            raise RuntimeDriverError(
                f"cannot record the postStart hook: {error}", reason="RunContainerError"
            ) from error

    def is_recorded(self) -> bool:
        """Return whether the hook has yet to finish."""
        return self._path is not None and self._path.exists()

    def clear(self) -> None:
        """Record that the hook has finished."""
        if self._path is not None:
            self._path.unlink(missing_ok=True)
