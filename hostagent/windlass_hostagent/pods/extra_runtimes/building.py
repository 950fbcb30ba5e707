"""Builds a node's extra runtimes. One that cannot be built keeps neither the agent nor a cleanup from running."""

from collections.abc import Callable, Collection
from functools import partial
from pathlib import Path

from windlass import RuntimeDriverError, WindlassError
from windlass.aio.escapes import BlockedError, describe
from windlass.logs import get_logger
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.plugin.loading.in_use import read_in_use, write_in_use
from windlass.plugin.loading.manager import PluginManager
from windlass_hostagent.pods.runtime_router import RuntimeRouter, UnbuiltRuntime

log = get_logger(__name__)


class ExtraRuntimes:
    """`build` returns the runtime of a name."""

    def __init__(self, plugins: PluginManager, data_dir: Path, build: Callable[[str], RuntimeDriver]) -> None:
        self._plugins = plugins
        self._data_dir = data_dir
        self._build = build
        self._errors: dict[str, Exception] = {}

    def router(self, default: str, names: Collection[str], unlisted: list[str]) -> RuntimeRouter:
        """Build all runtimes. Raises the default one's ConfigError or PluginError."""
        recorded = read_in_use(self._data_dir)
        extras = {}
        unbuilt = {}
        for name in names:
            try:
                extras[name] = self._build(name)
            except Exception as error:  # noqa: BLE001 - a plugin may raise anything
                log.warning("extra_runtime_not_built", runtime=name, error=describe(error))
                self._errors[name] = error
                plugin = recorded.get(f"runtimes/{name}")
                unbuilt[name] = UnbuiltRuntime(partial(self._build_again, name, default), plugin is not None)
                if plugin is not None:
                    self._plugins.built[f"runtimes/{name}"] = plugin  # the record must outlive this agent
        registered = self._plugins.drivers(hookspecs.register_runtimes)
        boundaries = {name: self._plugins.calls_of(registered[name].owner) for name in names if name in registered}
        # The default runtime is the last one that is recorded as in use.
        return RuntimeRouter(self._build(default), extras, unlisted, unbuilt, boundaries)

    def error_of(self, name: str) -> Exception:
        """Return why a runtime is not built."""
        return self._errors[name]

    def _build_again(self, name: str, default: str) -> RuntimeDriver:
        error = self._errors[name]
        has_blocked = isinstance(error.__cause__, BlockedError)  # it would block the agent again
        if not has_blocked:
            try:
                runtime = self._build(name)
            except Exception as again:  # noqa: BLE001 - a plugin may raise anything
                error = self._errors[name] = again
            else:
                self._record(default)
                return runtime
        text = str(error) if isinstance(error, WindlassError) else describe(error)
        raise RuntimeDriverError(f"it cannot be built: {text}")

    def _record(self, default: str) -> None:
        """Record a runtime that was built late, before it gets a pod."""
        built = self._plugins.built
        built[f"runtimes/{default}"] = built.pop(f"runtimes/{default}")
        write_in_use(self._data_dir, built, self._plugins.config)
