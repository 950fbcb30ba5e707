"""Controllers: loops that reconcile actual state with desired state.

A controller is best written as a pure function `plan(observed) -> actions` and a thin loop. The manager runs each
controller in its own task, under leader election. If one raises, the error is logged and counted, and that controller
is restarted with back-off. The others are not affected.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from windlass.client.client import Client
    from windlass.client.informer import InformerFactory
    from windlass.client.recorder import EventRecorder
    from windlass.clock import Clock
    from windlass.plugin.interfaces.challenges import ChallengeSolver
    from windlass.plugin.interfaces.metrics import MetricsSource


@dataclass(frozen=True, slots=True)
class ControllerContext:
    """The dependencies of a controller.

    - `client`: an API client whose writes are fenced by the manager's lease.
    - `informers`: the informers that all controllers share. The manager runs them.
    - `recorder`: records Events.
    - `config`: the plugin's validated configuration section.
    - `root_ca`: the cluster's CA certificate in PEM, or '' if it is unknown.
    - `metrics_sources`: the sources that plugins registered, by name.
    - `challenge_solvers`: the solvers of DNS-01 challenges that plugins registered, by name.
    """

    client: Client
    informers: InformerFactory
    recorder: EventRecorder
    clock: Clock
    config: Mapping[str, Any] = field(default_factory=dict)
    root_ca: str = ""
    metrics_sources: Mapping[str, MetricsSource] = field(default_factory=dict)
    challenge_solvers: Mapping[str, ChallengeSolver] = field(default_factory=dict)


class Controller(Protocol):
    """One running controller."""

    async def run(self) -> None:
        """Run until cancelled. After an exception, the manager restarts the controller with back-off."""
        ...


@dataclass(frozen=True, slots=True)
class ControllerRegistration:
    """An item that `register_controllers` returns: a unique name and a function that builds the controller.

    `replaces` names the controllers that this one turns off, such as `controllers/job`. It may reuse such a name.
    """

    name: str
    build: Callable[[ControllerContext], Controller]
    replaces: str | Sequence[str] = ()
