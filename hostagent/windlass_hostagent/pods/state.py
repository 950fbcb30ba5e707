"""What a worker knows about its pod: the newest version in the API, the last observation, and the history."""

from windlass import Obj
from windlass.apimachinery.meta import is_terminal
from windlass.clock import Ages, rfc3339
from windlass.logs import get_logger
from windlass_hostagent.pod_fields import pod_ips, restart_policy
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.extra_runtimes.errors import RuntimeUnavailableError
from windlass_hostagent.pods.history import PodHistory, history_path
from windlass_hostagent.pods.observation import PodObservation
from windlass_hostagent.pods.observer import Observer
from windlass_hostagent.pods.plan import active_seconds_left
from windlass_hostagent.pods.resize.resizer import Resizer
from windlass_hostagent.pods.starter import Starter
from windlass_hostagent.pods.status.reporter import StatusReporter
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.termination_record import write_record
from windlass_kinds.core.v1.containers.restart_rules import has_own_policies
from windlass_kinds.objects.pods import restart_limits
from windlass_kinds.rules.restart_limits import single_runs

log = get_logger(__name__)


def load_history(context: AgentContext, pod: Obj) -> PodHistory:
    """Return the attempts that an earlier agent has stored or reported."""
    is_simulated = context.runtime_name == SIMULATED
    history = PodHistory(None if is_simulated else history_path(context.data_dir, pod["metadata"]["uid"]))
    history.add_reported(pod)
    return history


class PodState:
    """Shared by the parts of one worker. Each observation also stores what a later agent needs to continue."""

    def __init__(
        self,
        context: AgentContext,
        reporter: StatusReporter,
        *,
        resizer: Resizer,
        history: PodHistory,
        observer: Observer,
        starter: Starter,
    ) -> None:
        self.uid: str = reporter.pod["metadata"]["uid"]
        self.reporter = reporter
        self.resizer = resizer
        self.history = history
        self.observer = observer
        self.observed = PodObservation()
        self.is_recovered = False
        """Whether this agent has observed the pod."""
        self.generation: int = reporter.pod["metadata"].get("generation", 0)
        """The newest generation that the worker has acted on."""
        self.began = rfc3339(context.clock.now())
        """The start time of a pod whose status has none."""
        self._context = context
        self._starter = starter
        self._ages = Ages(context.clock)
        self._recorded_ip: str | None = None
        """The address in the pod's termination record."""

    @property
    def pod(self) -> Obj:
        """The newest known version of the pod, with its allocated resources."""
        return self.resizer.allocated(self.reporter.pod)

    @property
    def is_gone(self) -> bool:
        """Whether the pod is no longer in the API."""
        return self.reporter.is_gone

    @property
    def is_deleted(self) -> bool:
        """Whether the pod is being deleted, or has left the API."""
        return self.is_gone or bool(self.pod["metadata"].get("deletionTimestamp"))

    @property
    def ip(self) -> str:
        """The pod's first address, or '' if it has none."""
        ips = self.observed.ips or pod_ips(self.pod)  # a new agent has yet to attach the sandbox
        return str(ips[0]) if ips else ""

    def active_seconds_left(self) -> float | None:
        """Return the seconds until the active deadline, or None if the pod has none."""
        if self.pod["spec"].get("activeDeadlineSeconds") is None:
            return None
        started = (self.pod.get("status") or {}).get("startTime") or self.began
        return active_seconds_left(self.pod, self._ages.of("startTime")(started))

    async def observe(self) -> None:
        """Read the pod's sandboxes and containers from the runtime."""
        try:
            observed = self.observed = await self.observer.observe(self.pod)
        except RuntimeUnavailableError as error:
            self._context.event(self.pod, "Warning", error.reason, f"The pod's state is unknown, because {error}")
            raise
        if not self.is_recovered:
            self.is_recovered = True
            started_at = {c.id: self.observer.to_monotonic(c.started_at) for c in observed.containers}
            self._starter.recover(self.pod, observed, started_at)
        self.save_history()
        self._record_termination()

    def _record_termination(self) -> None:
        """Let a cleanup stop the pod gracefully, should this agent be down by then."""
        if self._context.runtime_name == SIMULATED or not self.observed.running():
            return
        if self.ip != self._recorded_ip and write_record(self._context.data_dir, self.pod, self.ip):
            self._recorded_ip = self.ip

    def save_history(self) -> None:
        """Store the history while the pod might still start a container. A full disk must not keep it from stopping."""
        if self.is_deleted or is_terminal(self.pod):
            return
        policy = "OnFailure" if restart_limits(self.pod) else restart_policy(self.pod)
        try:
            self.history.save("Never" if single_runs(self.pod) or has_own_policies(self.pod["spec"]) else policy)
        except OSError as error:
            log.warning("pod_history_not_saved", pod_uid=self.uid, error=str(error))
