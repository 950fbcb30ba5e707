"""Takes the machines of one pool from their creation to their deletion.

A machine costs money from the moment of `create`, and the manager can die at any time. These rules keep one from
leaking, and the pool from exceeding its maximum:

1. A machine is in the pool's status before `create` is called, and `create` is called once for each name.
2. Every entry of the status counts against the maximum, in any phase.
3. An entry is removed only when a list lacks the machine, and that list began `settleSeconds` after the entry was
   added. By then a call of `create` has ended, also one of a dead manager, and the provider's list has caught up.
4. A listed machine without an entry gets one, if its name shows that this pool has created it. No machine is created
   before a list has succeeded.
5. `delete` is called only for an entry whose stored phase is `Deleting`. The only way there is through `Draining`,
   which checks that the machine has no work and no data.
"""

import math
from contextlib import suppress
from functools import partial

from windlass import ApiError, ControllerContext, NotFoundError, Obj
from windlass.aio import within
from windlass.apis.resources import NODES
from windlass.clock import Ages, rfc3339
from windlass.objects import is_being_deleted, is_ready, labels_of, set_condition
from windlass_cluster.join_tokens import create_join_token, delete_join_token
from windlass_pools import nodes
from windlass_pools.caches import Caches
from windlass_pools.calls import UNUSABLE, ProviderCalls, listed_names
from windlass_pools.emptying import UNCORDONED, Drained, empty_machine
from windlass_pools.first_boot import new_machine
from windlass_pools.machines import Phase, is_own, new_name, shape_of, token_identifier
from windlass_pools.names import POOL_LABEL
from windlass_pools.operations import Operation, Operations, backoff_seconds
from windlass_pools.provider import CALL_SECONDS
from windlass_pools.record import Record

OTHER_NETWORK = "; from another network, that needs `windlass up --encrypt` or `--no-encrypt` first"
LIST_SECONDS = 60.0
CHANGING_LIST_SECONDS = 5.0
REPEAT_DELETE_SECONDS = 30.0
MAX_PAUSE_SECONDS = 120.0
"""After a failed `list` or `delete`. Waiting longer would cost money."""
PROMPT_SECONDS = 10.0
"""A `create` that fails later than this has probably timed out, and the vendor may still be working on it."""
FAILURE_SECONDS = 24 * 3600.0
"""How long a failure is reported if no machine has started since."""
UNLISTED = "the provider does not list it"
MAX_CREATES = 8
"""At a time. Threads must remain for `list` and `delete`."""


class Pool:
    """Each sync calls `advance`, and then `create` and `retire` as the plan requires. All raise ApiError."""

    def __init__(
        self, record: Record, context: ControllerContext, caches: Caches, calls: ProviderCalls, operations: Operations
    ) -> None:
        self.record = record
        self.name: str = record.pool["metadata"]["name"]
        self._context = context
        self._client = context.client
        self._clock = context.clock
        self._caches = caches
        self._calls = calls
        self._operations = operations
        self._ages = Ages(context.clock)
        self.age = self._ages.of("")
        self._listing: Operation[frozenset[str]] | None = None
        self._listed: Operation[frozenset[str]] | None = None
        """The last call of `list` that has ended."""
        self._creations: dict[str, Operation[None]] = {}
        self._drains: dict[str, Operation[Drained]] = {}
        self._deletions: dict[str, Operation[None]] = {}
        self._provider: Obj = self.spec["provider"]

    # -- state

    @property
    def spec(self) -> Obj:
        """The pool's spec."""
        spec: Obj = self.record.pool["spec"]
        return spec

    @property
    def machines(self) -> list[Obj]:
        """The entries of the status."""
        machines: list[Obj] = self.record.status["machines"]
        return machines

    @property
    def maximum(self) -> int:
        """The most machines that the pool may have, which is 0 once it is deleted."""
        return 0 if is_being_deleted(self.record.pool) else int(self.spec["maximum"])

    @property
    def room(self) -> int:
        """How many machines may be created now."""
        is_known = self._listed is not None and self._listed.has_succeeded
        if not is_known or self.spec.get("paused") or self.is_backing_off:
            return 0
        return max(0, self.maximum - len(self.machines))

    @property
    def is_backing_off(self) -> bool:
        """Whether a machine has failed too recently to try another."""
        status = self.record.status
        return "failureTime" in status and self.age(status["failureTime"]) < backoff_seconds(status["failures"])

    @property
    def is_unlisted(self) -> bool:
        """Whether the first call of `list` has not ended yet."""
        return self._listed is None

    def in_phase(self, *phases: Phase) -> list[Obj]:
        """Return the entries in these phases."""
        return [machine for machine in self.machines if machine["phase"] in phases]

    def starting(self) -> list[Obj]:
        """Return the machines that will soon take pods. A dead manager may never have called `create`."""
        patience = PROMPT_SECONDS + self._provider["listDelaySeconds"]
        creating = self.in_phase(Phase.CREATING)
        likely = [one for one in creating if one["name"] in self._creations or self.age(one["created"]) < patience]
        return [*likely, *self.in_phase(Phase.STARTING)]

    def may_retire(self, name: str) -> bool:
        """Return whether to drain a machine now. A drain that has failed is not repeated at once."""
        return self._operations.is_due(self._drains.get(name), MAX_PAUSE_SECONDS / 4, MAX_PAUSE_SECONDS)

    # -- what the plan requests

    async def create(self, count: int) -> None:
        """Start up to `count` machines."""
        running = sum(creation.ended is None for creation in self._creations.values())
        # After a failure, one machine at a time finds out whether the cause is gone.
        most = 1 - len(self.starting()) if self.record.status.get("failures") else MAX_CREATES - running
        names = [new_name(self.record.status["cluster"], self.name) for _ in range(min(count, self.room, most))]
        for name in names:
            settle_seconds = math.ceil(CALL_SECONDS) + self._provider["listDelaySeconds"]
            self._add(name, Phase.CREATING, settleSeconds=settle_seconds, shape=shape_of(self.spec), hasToken=True)
        await self.record.save()
        for name in names:
            self._event("Normal", "CreatingMachine", f"creating {name}")
            self._creations[name] = self._operations.start(partial(self._create, name))

    def retire(self, machine: Obj, reason: str) -> None:
        """Begin to drain a machine. The next sync does that, after the phase is stored."""
        self._drains.pop(machine["name"], None)
        machine.pop("idleSince", None)
        machine |= {"phase": Phase.DRAINING.value, "message": reason}
        if nodes.is_cordoned(self._node(machine)):
            machine["wasCordoned"] = True

    # -- one sync

    async def advance(self, problem: str) -> None:
        """Read the pool again, and take each machine's next step. `problem` is an error of the controller itself."""
        self.record.reload()
        self.age = self._ages.of("")
        status = self.record.status
        if status.get("isEmpty") and is_being_deleted(self.record.pool):
            await self.record.release()
            return
        await self.record.identify_cluster()
        self._notice_changes()
        self._adopt()
        for machine in list(self.machines):
            await self._advance_machine(machine)
        status["error"] = self._error() or problem
        self._report_deletion()
        await self.record.save()
        self._start_operations()
        if is_being_deleted(self.record.pool) and not self.machines and self._listed and self._listed.has_succeeded:
            await self.record.release()

    def _notice_changes(self) -> None:
        """Let a changed pool try again at once, and forget a list that other settings have produced."""
        status = self.record.status
        generation = self.record.pool["metadata"].get("generation", 0)
        if status.get("observedGeneration") != generation:
            status["observedGeneration"] = generation
            self._forget_failures()
        if "failureTime" in status and self.age(status["failureTime"]) > FAILURE_SECONDS:
            self._forget_failures()
        if self._provider != self.spec["provider"]:
            self._provider = self.spec["provider"]
            self._listing = None
            self._listed = None
        if self._listing and self._listing.ended is not None:
            self._listed = self._listing

    def _adopt(self) -> None:
        """Add the pool's machines that the status lacks, as after a restore. Without a Node, they become idle."""
        known = {machine["name"] for machine in self.machines}
        for name in sorted(self._listed_names() - known):
            if is_own(name, self.record.status["cluster"], self.name):
                self._add(name, Phase.RUNNING, settleSeconds=self._provider["listDelaySeconds"], hasToken=True)
                self._event("Warning", "FoundMachine", f"the provider has {name}, which the status lacked")

    async def _advance_machine(self, machine: Obj) -> None:
        node = self._node(machine)
        if node and POOL_LABEL not in labels_of(node):
            with suppress(ApiError):  # the next sync tries again, until the machine is given up
                node = await self._client.patch(NODES, machine["name"], nodes.pool_patch(node, self.record.pool))
        self._take_creation(machine)
        if machine["phase"] == Phase.DELETING:
            await self._advance_deleting(machine)
        elif self._is_absent(machine) and not is_ready(node):
            await self._drop_vanished(machine)
        elif machine["phase"] == Phase.DRAINING:
            await self._advance_draining(machine)
        elif machine["phase"] != Phase.RUNNING:
            self._advance_starting(machine, node)
        has_failed = machine["phase"] in (Phase.DRAINING, Phase.DELETING)
        if machine.get("hasToken") and not self._is_being_created(machine) and (has_failed or nodes.has_joined(node)):
            await delete_join_token(self._client, token_identifier(machine["name"]))
            del machine["hasToken"]

    def _take_creation(self, machine: Obj) -> None:
        """Record how `create` has ended, and from when on the list can be trusted."""
        creation = self._creations.get(machine["name"])
        if creation is None or creation.ended is None or machine.get("isCreateOver"):
            return
        may_continue = creation.error and creation.ended - creation.started > PROMPT_SECONDS
        delay_seconds = self._provider["listDelaySeconds"] + (CALL_SECONDS if may_continue else 0)
        machine["settleSeconds"] = math.ceil(self.age(machine["created"]) + delay_seconds)
        machine["isCreateOver"] = True
        if machine["phase"] == Phase.CREATING:
            machine["phase"] = Phase.STARTING.value
        message = f"{machine['name']} could not be created: {creation.error}"
        if creation.error and machine["phase"] == Phase.STARTING:
            self._fail(machine, "FailedCreate", message)
        elif creation.error:  # it has joined all the same, or was given up before
            self._event("Warning", "FailedCreate", message)

    def _advance_starting(self, machine: Obj, node: Obj | None) -> None:
        if node or machine["name"] in self._listed_names():
            machine["phase"] = Phase.STARTING.value
        machine["message"] = nodes.unfinished_start(node, self.spec)
        seconds = self.spec["joinTimeoutSeconds"]
        if not machine["message"]:
            machine["phase"] = Phase.RUNNING.value
            self._forget_failures()
            self._event("Normal", "MachineReady", f"{machine['name']} is ready")
        elif self.age(machine["created"]) >= seconds:
            hint = "" if node else OTHER_NETWORK
            message = f"{machine['name']} was given up after {seconds} s: {machine['message']}{hint}"
            self._fail(machine, "FailedJoin", message)

    async def _advance_draining(self, machine: Obj) -> None:
        name = machine["name"]
        drain = self._drains.get(name)
        if drain is None or drain.ended is None:
            return
        drained = drain.result or Drained()
        obstacle = drain.error or drained.obstacle or self._last_obstacle(machine)
        if not obstacle:
            machine["phase"] = Phase.DELETING.value
            self._event("Normal", "DeletingMachine", f"deleting {name}: {machine.get('message', '')}")
            return
        was_empty = not (drain.error or drained.obstacle)
        arrivals = self._caches.contents(name).arrivals() if was_empty else drained.arrivals
        if arrivals:  # another drain would evict them too, and end in the same way
            machine["pinnedBy"] = list(arrivals)
        if not machine.pop("wasCordoned", False):
            with suppress(NotFoundError):
                await self._client.patch(NODES, name, {"spec": {"unschedulable": None}})
        machine |= {"phase": Phase.RUNNING.value, "message": obstacle}
        self._event("Warning", "KeepingMachine", f"{name} is not deleted: {obstacle}")

    def _last_obstacle(self, machine: Obj) -> str:
        """Return what has changed since a machine was drained, or why `delete` would miss it."""
        node = self._node(machine)
        if self.spec.get("paused"):
            return "the pool is paused"
        if node and not nodes.is_cordoned(node):
            return UNCORDONED
        return self.why_unreachable(machine) or self._caches.contents(machine["name"]).remains()

    def why_unreachable(self, machine: Obj) -> str:
        """Return why the provider could not delete a machine that runs, or ''. Its entry would be lost."""
        if machine["name"] in self._listed_names() or not is_ready(self._node(machine)):
            return ""
        return UNLISTED if self._is_absent(machine) else "the pool waits for the provider's list"

    async def _advance_deleting(self, machine: Obj) -> None:
        deletion = self._deletions.get(machine["name"])
        if deletion is None or not deletion.has_succeeded:
            return
        if self._is_absent(machine):
            await self._remove(machine)
        elif self._node(machine):
            await self._delete_node(machine)

    async def _drop_vanished(self, machine: Obj) -> None:
        """Forget a machine that the vendor has taken back. `delete` is not called, in case the list is wrong."""
        await self._remove(machine)
        message = f"the provider does not have {machine['name']}"
        if machine["phase"] == Phase.STARTING:
            self._count_failure("FailedJoin", f"{message}, which has never been ready")
        elif machine["phase"] == Phase.RUNNING:
            self._event("Warning", "LostMachine", message)

    async def _remove(self, machine: Obj) -> None:
        await self._delete_node(machine)
        if machine.pop("hasToken", False):
            await delete_join_token(self._client, token_identifier(machine["name"]))
        self.machines.remove(machine)

    def _start_operations(self) -> None:
        """Start what the stored phases call for."""
        operations = self._operations
        names = {machine["name"] for machine in self.machines}
        for table in (self._creations, self._drains, self._deletions):
            for name in table.keys() - names:
                del table[name]
        for machine in self.in_phase(Phase.DRAINING):
            name = machine["name"]
            if name not in self._drains and self._listed and not self.spec.get("paused"):
                self._drains[name] = operations.start(partial(empty_machine, name, self._context, self._caches))
        for machine in self.in_phase(Phase.DELETING):
            name = machine["name"]
            previous = self._deletions.get(name)
            is_wanted = previous is None or previous.error or name in self._listed_names()
            if is_wanted and operations.is_due(previous, REPEAT_DELETE_SECONDS, MAX_PAUSE_SECONDS):
                self._deletions[name] = operations.start(partial(self._delete, name), previous)
        seconds = CHANGING_LIST_SECONDS if any(map(self._awaits_list, self.machines)) else LIST_SECONDS
        # A list that has ended during this sync has not been read yet.
        if self._listing is self._listed and operations.is_due(self._listing, seconds, MAX_PAUSE_SECONDS):
            self._listing = operations.start(self._list, self._listing)

    # -- the provider

    async def _create(self, name: str) -> None:
        token = await create_join_token(
            self._client,
            ttl_seconds=self.spec["joinTimeoutSeconds"],
            description=f"machine {name} of pool {self.name}",
            identifier=token_identifier(name),
        )
        machine = new_machine(name, self.spec, token)
        cluster = self.record.status["cluster"]
        # There is no timeout: the thread would go on, so the machine must keep its entry.
        await self._calls.call(self.record.pool, cluster, lambda provider: provider.create(machine), token.value)

    async def _delete(self, name: str) -> None:
        call = self._calls.call(self.record.pool, self.record.status["cluster"], lambda provider: provider.delete(name))
        await within(self._clock, CALL_SECONDS, call)

    async def _list(self) -> frozenset[str]:
        call = self._calls.call(self.record.pool, self.record.status["cluster"], listed_names)
        return await within(self._clock, CALL_SECONDS, call)

    def _listed_names(self) -> frozenset[str]:
        return (self._listed.result if self._listed else None) or frozenset()

    def _awaits_list(self, machine: Obj) -> bool:
        """Return whether a machine is expected to appear in the list, or to leave it."""
        is_known = machine["name"] in self._listed_names() or self._is_absent(machine)
        return machine["phase"] == Phase.DELETING or not is_known

    def _is_being_created(self, machine: Obj) -> bool:
        return machine["name"] in self._creations and not machine.get("isCreateOver")

    def _is_absent(self, machine: Obj) -> bool:
        """Return whether the last list proves that a machine does not exist and never will."""
        listed = self._listed
        if listed is None or listed.error or self._is_being_created(machine):
            return False
        age_when_listed = self.age(machine["created"]) - (self._clock.monotonic() - listed.started)
        return age_when_listed > machine.get("settleSeconds", 0) and machine["name"] not in self._listed_names()

    # -- the status

    def _add(self, name: str, phase: Phase, **fields: object) -> None:
        self.machines.append({"name": name, "phase": phase.value, "created": rfc3339(self._clock.now()), **fields})

    def _fail(self, machine: Obj, reason: str, message: str) -> None:
        self.retire(machine, "it has failed to start")
        self._count_failure(reason, message)

    def _count_failure(self, reason: str, message: str) -> None:
        """Machines that were started together and fail together count once."""
        status = self.record.status
        if not self.is_backing_off:
            status["failures"] = status.get("failures", 0) + 1
        status |= {"failureTime": rfc3339(self._clock.now()), "failure": message}
        self._event("Warning", reason, message)

    def _forget_failures(self) -> None:
        for key in ("failures", "failureTime", "failure", "isFailurePast"):
            self.record.status.pop(key, None)

    def _error(self) -> str:
        if self._listed and self._listed.error:
            error = self._listed.error
            return error if error.startswith(UNUSABLE) else f"its machines cannot be listed: {error}"
        for machine in self.machines:
            name = machine["name"]
            deletion = self._deletions.get(name)
            if deletion and deletion.error:
                return f"{name} could not be deleted: {deletion.error}"
            if machine["phase"] == Phase.RUNNING and self._is_absent(machine):
                return f"{name} runs, but {UNLISTED}"
        cluster = self.record.status["cluster"]
        others = sorted(name for name in self._listed_names() if not is_own(name, cluster, self.name))
        return f"the provider lists {others[0][:80]!r}, which this pool has not created and ignores" if others else ""

    def _report_deletion(self) -> None:
        """Set the condition that `windlass why` shows in place of its advice to remove a finalizer."""
        if not is_being_deleted(self.record.pool):
            return
        status = self.record.status
        running = self.in_phase(Phase.RUNNING)
        staying = (f"{machine['name']} stays, because {machine.get('message')}" for machine in running)
        message = status["error"] or next(staying, "its machines are being deleted")
        condition = {"type": "DeletionBlocked", "status": "True", "reason": "MachinesRemain", "message": message}
        status["conditions"] = set_condition(status.get("conditions"), condition, rfc3339(self._clock.now()))

    def _node(self, machine: Obj) -> Obj | None:
        return self._caches.nodes.get("", machine["name"])

    async def _delete_node(self, machine: Obj) -> None:
        with suppress(NotFoundError):
            await self._client.delete(NODES, machine["name"])

    def _event(self, event_type: str, reason: str, message: str) -> None:
        self._context.recorder.event(self.record.pool, event_type, reason, message)
