"""Find mistakes in plugin modules, drivers and `[plugins]` that do not stop a process.

A plugin with one of these may still work in part, so a process only logs them, and `windlass plugins check` fails.
"""

import inspect
from collections.abc import Collection, Iterator, Sequence
from difflib import get_close_matches
from types import ModuleType
from typing import Any

from windlass.config import PluginsConfig
from windlass.plugin.introspection import SPECS, implementations, methods_of
from windlass.plugin.loading.contract import signature_mismatch


def suggestion(name: str, known: Collection[str], prefix: str = "") -> str:
    """Return advice for a name that is not among the known ones, which are all shown with `prefix`."""
    close = get_close_matches(name, known, n=1, cutoff=0.7)
    return f"did you mean {prefix}{close[0]}?" if close else "see `windlass plugins list -o wide`"


def name_mistakes(config: PluginsConfig, installed: Collection[str]) -> Iterator[str]:
    """Yield a message for each plugin name in `[plugins]` that is not installed."""
    for key in ("blocked", "allowed", "built_in"):
        for name in getattr(config, key) or ():
            if name not in installed:
                yield f"[plugins] {key}: no plugin is named {name!r}; {suggestion(name, installed)}"


def module_mistakes(module: ModuleType, hooks: Collection[str]) -> list[str]:
    """Describe the functions that are named after a hook but will never be called."""
    implemented = {implementation.hook for implementation in implementations(module)}
    unmarked = [
        f"{name} is never called: mark it with @windlass.hookimpl"
        for name, value in vars(module).items()
        if name in hooks and name not in implemented and inspect.isfunction(value) and value is not SPECS.get(name)
    ]
    return unmarked or (
        [] if implemented else ["implements no hook: mark module-level functions with @windlass.hookimpl"]
    )


def driver_mistakes(driver: Any, protocols: Sequence[type], *, is_complete: bool) -> Iterator[str]:
    """Describe how a driver, or its class, differs from its Protocols. `is_complete`: the first one is mandatory."""
    declared = methods_of(*protocols)
    cls = driver if isinstance(driver, type) else type(driver)
    defined = {name: getattr(driver, name) for name in declared if callable(getattr(driver, name, None))}
    missing = [name for name in methods_of(protocols[0]) if name not in defined] if is_complete else []
    if missing:
        yield f"{cls.__name__} lacks {', '.join(missing)} of the Protocol {protocols[0].__name__}"
    elif not defined:
        yield f"{cls.__name__} implements none of the expected methods: {', '.join(declared)}"
    if mismatch := signature_mismatch(driver, declared):
        yield mismatch
    for name, method in defined.items():
        is_async = any(map(inspect.iscoroutinefunction, (method, inspect.unwrap(method))))
        if inspect.isroutine(method) and is_async != inspect.iscoroutinefunction(declared[name]):
            yield f"{cls.__name__}.{name} must {'not ' * is_async}be `async def`"
    absent = {name.replace("_", ""): name for name in declared if name not in defined}
    for name in dir(cls):
        if not name.startswith("_"):
            meant = absent.get(name.replace("_", "").lower(), name)
            if meant != name:
                yield f"{cls.__name__}.{name} is never called; did you mean {meant}?"
