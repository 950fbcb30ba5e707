"""The records of plugins and of hook calls."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from windlass.boundary.failures import Failures
from windlass.logs import get_logger
from windlass.plugin import hookspecs
from windlass.plugin.loading.installation import MISSING_FILES, core_advice
from windlass.version import OWN_DISTRIBUTION

FILE = "file"
"""The distribution name of a single-file plugin."""
log = get_logger(__name__)


class PluginState(StrEnum):
    """The outcome of loading a plugin."""

    LOADED = "loaded"
    SKIPPED = "skipped"
    FAILED = "failed"
    BLOCKED = "blocked"


@dataclass(slots=True)
class PluginRecord:
    """The state of one plugin. `reason` explains a failure, and `traceback` is kept if the plugin raised.

    `warnings` name the built-ins that it overrides. `wraps` are the hooks for which it has a wrapper.
    `isolated` means that its drivers run in a separate process. `mistakes` do not keep it from loading.
    `disabled` has the reason for each registration that is not in `drivers`. `failures` are its recent calls that
    failed or are overdue. `is_safeguard` means that an API server does not start if the plugin has failed.
    """

    name: str
    module: str
    distribution: str
    version: str
    state: PluginState = PluginState.SKIPPED
    reason: str = ""
    traceback: str = ""
    breaks_contract: bool = False
    isolated: bool = False
    is_safeguard: bool = False
    hooks: list[str] = field(default_factory=list)
    wraps: set[str] = field(default_factory=set)
    drivers: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    mistakes: list[str] = field(default_factory=list)
    disabled: dict[str, str] = field(default_factory=dict)
    spec_versions: tuple[int, ...] = (hookspecs.SPEC_VERSION,)
    volume_sources: set[str] = field(default_factory=set)
    """The `sources` and the `provisioner` of the volume drivers that this process has built."""
    location: str = ""
    """The path of its file, or of its distribution's metadata."""
    failures: Failures = field(default_factory=Failures, compare=False)

    @property
    def is_missing(self) -> bool:
        """True when the configuration requires it and nothing of the sort is installed."""
        return not self.module

    @property
    def is_third_party(self) -> bool:
        """Whether it comes from outside Windlass's own distribution."""
        return self.distribution != OWN_DISTRIBUTION

    def deadline(self, configured_seconds: float) -> float | None:
        """Return the timeout for its import and its hooks.

        A built-in plugin has none: on a slow machine it would be dropped, and the cluster would start without its
        controllers or admission policies.
        """
        return configured_seconds if self.is_third_party else None

    @property
    def title(self) -> str:
        """The plugin's name and origin, for messages."""
        origin = self.module if self.distribution == FILE else f"{self.distribution} {self.version}"
        return f"plugin {self.name} ({origin})"

    def describe(self) -> str:
        """Return the title and the reason of the failure."""
        return f"{self.title}: {self.reason}"

    def fail(self, reason: str, *, trace: str = "", breaks_contract: bool = False) -> None:
        """Mark the plugin as failed and log the reason.

        If a part of Windlass is missing, the reason says what to do.
        """
        if "No module named 'windlass" in reason:
            advice = core_advice() if self.is_third_party else MISSING_FILES
            if advice:
                reason = f"{reason}; {advice}"
        self.state = PluginState.FAILED
        self.reason = reason
        self.traceback = trace
        self.breaks_contract = breaks_contract
        log.error("plugin_failed", plugin=self.name, distribution=self.distribution, reason=reason)

    def note_failure(self, reason: str, *, hangs: bool) -> None:
        """Record why a call into the loaded plugin failed. A plugin that hangs becomes `failed`."""
        self.reason = reason
        if hangs:
            self.state = PluginState.FAILED

    def warn(self, warning: str) -> None:
        """Add a warning if it is new, and log it."""
        if warning not in self.warnings:
            self.warnings.append(warning)
            log.warning("plugin_warning", detail=f"{self.title}: {warning}")

    def note_mistakes(self, mistakes: Iterable[str]) -> None:
        """Add the mistakes that are new, and log them."""
        for mistake in mistakes:
            if mistake not in self.mistakes:
                self.mistakes.append(mistake)
                log.warning("plugin_mistake", detail=f"{self.title}: {mistake}")

    def as_dict(self) -> dict[str, Any]:
        """Return the record in wire form, for the API and `plugins list -o json`."""
        return {
            "apiVersion": "windlass.dev/v1",
            "kind": "Plugin",
            "metadata": {"name": self.name},
            "spec": {
                "module": self.module,
                "distribution": self.distribution,
                "version": self.version,
                "hookspecVersions": list(self.spec_versions),
            },
            "status": {
                "state": self.state.value,
                "reason": self.reason,
                "traceback": self.traceback,
                "isolated": self.isolated,
                "hooks": self.hooks,
                "drivers": self.drivers,
                "disabled": self.disabled,
                "warnings": [*self.warnings, *self.mistakes],
            },
        }


@dataclass(frozen=True, slots=True)
class HookCall:
    """One call of one plugin's hook: its result or error, and its duration."""

    hook: str
    plugin: str
    seconds: float
    outcome: str


def summarize(result: Any) -> str:
    """Return a short description of a hook's result: registrations by name, other values by type."""
    if isinstance(result, list | tuple):
        return ", ".join(summarize(item) for item in result) or "nothing"
    return "nothing" if result is None else label(result)


def label(registration: Any) -> str:
    """Return the name under which a registration is known."""
    return str(getattr(registration, "name", None) or getattr(registration, "kind", type(registration).__name__))
