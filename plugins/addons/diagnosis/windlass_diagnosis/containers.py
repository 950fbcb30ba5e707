"""A container's spec and status, side by side. Pure."""

from dataclasses import dataclass

from windlass import Obj, ObjView
from windlass_diagnosis.wording import command
from windlass_kinds.objects.pods import policy_after


@dataclass(frozen=True, slots=True)
class Container:
    """One container of a pod. `status` is empty until the node has reported it."""

    pod: ObjView
    spec: Obj
    status: Obj
    is_init: bool

    @property
    def name(self) -> str:
        """Its name."""
        return str(self.spec["name"])

    @property
    def title(self) -> str:
        """Its name as the subject of a sentence."""
        return f"{'Init container' if self.is_init else 'Container'} {self.name}"

    @property
    def arguments(self) -> list[str]:
        """`command` and `args`."""
        return [*(self.spec.get("command") or ()), *(self.spec.get("args") or ())]

    @property
    def waiting_reason(self) -> str:
        """Why it waits, or ''."""
        return str(self.state("waiting").get("reason", ""))

    @property
    def waiting_message(self) -> str:
        """The details of why it waits, or ''."""
        return str(self.state("waiting").get("message", ""))

    @property
    def waiting_line(self) -> str:
        """Why it waits, as a line of evidence."""
        return f"pod {self.pod['metadata']['name']}: {self.waiting_reason}: {self.waiting_message}"

    @property
    def restarts(self) -> int:
        """How often it was restarted."""
        return int(self.status.get("restartCount", 0))

    @property
    def last_exit(self) -> Obj:
        """The newest `terminated` state, which is empty if it has never exited."""
        return self.state("terminated") or (self.status.get("lastState") or {}).get("terminated") or {}

    @property
    def restart_policy(self) -> str:
        """The policy for its newest exit: from a matching rule, or its own, or the pod's."""
        return policy_after(self.pod["spec"], self.spec, self.last_exit.get("exitCode", 0))

    @property
    def memory_limit(self) -> str:
        """Its memory limit, or ''."""
        return str(self.spec.get("resources", {}).get("limits", {}).get("memory", ""))

    @property
    def logs_command(self) -> str:
        """The command that prints its newest run's log. Unlike `--previous`, it works in any state after a start."""
        return command("logs", self.pod, f"-c {self.name}{' --history' if 'record' in self.pod else ''}")

    def state(self, name: str) -> Obj:
        """Return the details of the state `waiting`, `running` or `terminated`, which are empty in another state."""
        return (self.status.get("state") or {}).get(name) or {}

    def is_subject_of(self, event: ObjView) -> bool:
        """Return whether an event of the pod is about this container."""
        return str(event["involvedObject"].get("fieldPath", "")).endswith(f"{{{self.name}}}")


def containers_of(pod: ObjView) -> list[Container]:
    """Return a pod's init containers, then its others."""
    found = []
    for specs, statuses in (("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")):
        by_name = {status["name"]: status for status in pod["status"].get(statuses) or ()}
        for spec in pod["spec"].get(specs) or ():
            status = by_name.get(spec["name"], {})
            found.append(Container(pod, spec, status, is_init=specs == "initContainers"))
    return found
