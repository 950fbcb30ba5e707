"""Runs Python on the cluster. Every process imports this package, so the Executor is loaded on first use."""

from typing import TYPE_CHECKING

from windlass.lazy_names import module_hooks

if TYPE_CHECKING:
    from windlass_run.executor import BrokenExecutorError, Executor, WorkerLostError

__all__ = ["BrokenExecutorError", "Executor", "WorkerLostError"]
__getattr__, __dir__ = module_hooks(globals(), {"executor": " ".join(__all__)})
