"""Put the writes and the waits of a release in order. Pure.

1. What other objects need before they can be checked, and then their check.
2. What the hooks that come first refer to, and then those hooks, one at a time.
3. The other objects, in waves. A wave starts when the one before it is ready.
4. The hooks that come last.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import groupby

from windlass.apimachinery.apply.batches import rank
from windlass.apimachinery.types import ObjView
from windlass_api.manifests.dry_run import PREREQUISITES
from windlass_api.manifests.hooks import Phase
from windlass_api.manifests.members import POD_INPUTS, inputs_of
from windlass_api.manifests.results import Result
from windlass_api.releases.plan import Plan, Step
from windlass_kinds.rules.published_ports import pod_spec_of

WORKLOADS = (
    "CronJob.batch",
    "DaemonSet.apps",
    "Deployment.apps",
    "Job.batch",
    "Pod",
    "ReplicaSet.apps",
    "ReplicationController",
    "StatefulSet.apps",
)
_HOOK_SUPPORT = ("ClusterRole", "ClusterRoleBinding", "NetworkPolicy", "PriorityClass", "Role", "RoleBinding")
"""A hook may rely on these without naming them. New ones are created before it."""


def is_workload(result: Result) -> bool:
    """Return whether an object runs pods."""
    return result.identity.group_kind in WORKLOADS


def in_writing_order(results: Sequence[Result]) -> list[Result]:
    """Keep the order of the files, except that pods' inputs precede every workload, and that Jobs come last.

    A Job cannot be undone, so it starts only after all other objects were accepted.
    """
    first_workload = next((index for index, result in enumerate(results) if is_workload(result)), len(results))

    def key(entry: tuple[int, Result]) -> tuple[int, float]:
        index, result = entry
        group_kind = result.identity.group_kind
        if group_kind in POD_INPUTS:
            return rank(result.manifest), min(index, first_workload - 0.5)
        return rank(result.manifest), len(results) if group_kind == "Job.batch" else index

    return [result for _, result in sorted(enumerate(results), key=key)]


class Sequencer:
    """Takes a plan whose `changes` are complete."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._indexes = {result: index for index, result in enumerate(plan.results)}
        self._active = [result for result in in_writing_order(plan.results) if result.action != "skipped"]
        self._unwritten = set(plan.changes)

    def steps(self) -> list[Step]:
        """Return the steps that have something to do."""
        first_hooks = self._hooks(Phase.PRE)
        last_hooks = self._hooks(Phase.POST)
        preliminary = [*self._checking_steps(), self._writing(self._support_of(first_hooks))]
        preliminary += self._hook_steps(first_hooks)
        for step in preliminary:
            step.is_preliminary = True
        steps = [*preliminary, *self._waves(last_hooks)]
        steps.append(self._repeating(last_hooks, Phase.POST))
        steps += self._hook_steps(last_hooks)
        return [step for step in steps if step.writes or step.checks or step.awaits or step.deletes]

    def _phases(self, result: Result) -> list[Phase]:
        return result.timing.phases(is_install=self._plan.is_install)

    def _hooks(self, phase: Phase) -> list[Result]:
        hooks = [result for result in self._active if phase in self._phases(result)]
        running = sorted((hook for hook in hooks if hook.runs_as_hook), key=lambda hook: hook.manifest.name)
        others = [hook for hook in hooks if not hook.runs_as_hook]
        return sorted([*others, *running], key=lambda hook: hook.timing.order)

    def _numbers(self, results: Sequence[Result]) -> list[int]:
        return [self._indexes[result] for result in results]

    def _writing(self, results: Sequence[Result]) -> Step:
        """Return the step that writes those of the objects that change, and that no earlier step writes."""
        writes = [index for index in self._numbers(results) if index in self._unwritten]
        self._unwritten.difference_update(writes)
        return Step(writes=writes)

    def _checking_steps(self) -> Iterator[Step]:
        deferred = [result for result in self._active if result.is_deferred]
        needed = {need for result in deferred for need in result.needs}
        # One missing object hides the next: a pod's ServiceAccount is not looked up while its Namespace is missing.
        new = (result for result in self._active if deferred and result.action == "created")
        needed.update(result for result in new if result.manifest.kind in PREREQUISITES)
        step = self._writing([result for result in self._active if result in needed])
        step.checks = [index for index in self._numbers(deferred) if index in self._unwritten]
        yield step

    def _support_of(self, hooks: Sequence[Result]) -> list[Result]:
        """Return the ordinary objects that hooks need. Helm and Argo CD would let such a hook fail."""
        named = {(kind, hook.namespace, name) for hook in hooks if hook.runs_as_hook for kind, name in _inputs(hook)}

        def is_needed(result: Result) -> bool:
            is_general = rank(result.manifest) < 2 or result.manifest.kind in _HOOK_SUPPORT
            return result.identity[1:] in named or (is_general and result.action == "created")

        return [result for result in self._active if hooks and not result.is_hook and is_needed(result)]

    def _hook_steps(self, hooks: Sequence[Result]) -> Iterator[Step]:
        for hook in hooks:
            step = self._writing([hook])
            step.awaits = self._numbers([hook] if hook.runs_as_hook else [])
            yield step
        yield self._cleaning(hooks)

    def _repeating(self, results: Sequence[Result], phase: Phase) -> Step:
        """Let the hooks that an earlier phase has applied be written again. Return the step that deletes their runs."""
        repeated = [result for result in results if self._phases(result)[0] is not phase]
        self._unwritten.update(self._numbers(repeated))
        return Step(deletes=self._numbers([hook for hook in repeated if hook.runs_as_hook]))

    def _cleaning(self, hooks: Sequence[Result]) -> Step:
        """Return the step after the last hook of a phase, which may need the earlier ones."""
        return Step(deletes=self._numbers([hook for hook in hooks if hook.timing.is_deleted_on_success]))

    def _waves(self, last_hooks: Sequence[Result]) -> Iterator[Step]:
        options = self._plan.options
        main = [result for result in self._active if Phase.MAIN in self._phases(result)]
        main.sort(key=lambda result: result.timing.order)
        waves = [list(wave) for _, wave in groupby(main, key=lambda result: result.timing.order)]
        # Helm waits before its last hooks only if it is asked to, and some charts become ready only through them.
        follows_readiness = any(options.observes_readiness or "postsync" in hook.timing.events for hook in last_hooks)
        yield self._repeating(main, Phase.MAIN)
        for wave in waves:
            step = self._writing(wave)
            awaits_all = wave is not waves[-1] or follows_readiness or options.rolls_back_on_failure
            awaited = [result for result in wave if result.runs_as_hook or (awaits_all and is_workload(result))]
            step.awaits = self._numbers(awaited)
            step.is_preliminary = self._precedes_workloads(wave, main)
            yield step
        yield self._cleaning([result for result in main if result.is_hook])

    def _precedes_workloads(self, wave: Sequence[Result], main: Sequence[Result]) -> bool:
        """Return whether a wave has a later one, and no server has changed up to its end."""
        order = wave[0].timing.order
        earlier = (result for result in main if result.timing.order <= order and result.action != "unchanged")
        changes_server = any(is_workload(one) and one.manifest.kind not in ("Job", "Pod") for one in earlier)
        return order < main[-1].timing.order and not changes_server


def _inputs(hook: Result) -> set[tuple[str, str]]:
    """Return the kinds and the names of what a hook's pod refers to. An unchecked hook may be malformed."""
    with suppress(AttributeError, KeyError, TypeError):
        spec: ObjView = pod_spec_of(hook.applied or {})
        claims = (volume.get("persistentVolumeClaim") for volume in spec.get("volumes", ()))
        return inputs_of(spec) | {("PersistentVolumeClaim", claim["claimName"]) for claim in claims if claim}
    return set()
