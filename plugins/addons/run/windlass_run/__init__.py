"""Runs Python on the cluster. Every process imports this package, so the Executor is loaded on first use."""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from windlass_run.executor import BrokenExecutorError, Executor, WorkerLostError

__all__ = ["BrokenExecutorError", "Executor", "WorkerLostError"]


def __getattr__(name: str) -> Any:
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module("windlass_run.executor"), name)
