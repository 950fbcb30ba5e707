"""Three stored kinds and a subresource. A schema validates and documents fields, and a strategy adds behaviour."""

# ruff: noqa: D101

from windlass import Column, KindDefinition, Obj, Strategy
from windlass.kinds import AGE, ApiObject, Int, Nested, ObjectSchema, Str, Time, invalid
from windlass.objects import random_suffix
from windlass.objects.schedules import Schedule, ScheduleError
from windlass.plugin.apiserver import ResourceRequest, ServerContext, Subresource
from windlass_scripts import RUNS, SCRIPTS, WORKERS, new_run


def column(name: str, part: str, field: str) -> Column:
    return Column(name, lambda obj, _now: str(obj.get(part, {}).get(field, "")))


class ScriptSpec(ObjectSchema):
    command = Str("The shell command to run.", required=True, min_length=1)
    schedule = Str("A cron schedule in UTC, or `@every 30s`. Without one, the script runs only when it is triggered.")
    history = Int("How many finished Runs to keep.", default=3, minimum=1)


class ScriptStatus(ObjectSchema):
    last_due_time = Time("When the schedule was last found to be due.")


class Script(ApiObject):
    spec = Nested("What to run, and when.", ScriptSpec, required=True)
    status = Nested("Set by the controller.", ScriptStatus)


class ScriptStrategy(Strategy):
    columns = (column("Schedule", "spec", "schedule"), column("Last Due", "status", "lastDueTime"), AGE)

    def validate(self, obj):
        try:
            if schedule := obj["spec"].get("schedule"):
                Schedule(schedule)
        except ScheduleError as error:
            return [invalid("spec.schedule", schedule, str(error))]
        return []


class RunSpec(ObjectSchema):
    command = Str("The shell command to run.", required=True, min_length=1)
    worker = Str("The name of the Worker. Set by the scheduler.")


class RunStatus(ObjectSchema):
    phase = Str("How far it got.", required=True, enum=("Pending", "Running", "Succeeded", "Failed", "Lost"))
    exit_code = Int("The exit code of the command.")
    output = Str("The end of its standard output and standard error.")


class Run(ApiObject):
    spec = Nested("What to run, and where.", RunSpec, required=True)
    status = Nested("Set by the agent.", RunStatus)


class RunStrategy(Strategy):
    columns = (column("Worker", "spec", "worker"), column("Phase", "status", "phase"), AGE)

    def default(self, obj):
        obj.setdefault("status", {"phase": "Pending"})

    def selectable_fields(self, obj):
        return {"spec.worker": obj["spec"].get("worker", "")}  # each agent watches only its own Runs


class WorkerSpec(ObjectSchema):
    slots = Int("How many Runs it executes at a time.", required=True, minimum=0)
    heartbeat_time = Time("When its agent last reported.")


class Worker(ApiObject):
    spec = Nested("Set by the agent.", WorkerSpec, required=True)


class WorkerStrategy(Strategy):
    columns = (column("Slots", "spec", "slots"), column("Heartbeat", "spec", "heartbeatTime"), AGE)


class Trigger(ApiObject):
    run = Str("The name of the new Run. Set in the response.")


TRIGGER = KindDefinition.of(SCRIPTS._replace(plural="triggers"), Trigger)
KINDS = (
    KindDefinition.of(SCRIPTS, Script, strategy=ScriptStrategy(), subresources=("status",)),
    KindDefinition.of(RUNS, Run, strategy=RunStrategy(), subresources=("status",)),
    KindDefinition.of(WORKERS, Worker, strategy=WorkerStrategy()),
)


def build_trigger(server: ServerContext) -> list[Subresource]:
    """Serve `scripts/trigger`.

    It uses the server's client, so a caller can start a Script but cannot choose a command.
    """

    async def trigger(request: ResourceRequest) -> Obj:
        run = new_run(request.parent, random_suffix())
        if not request.dry_run:
            await server.client.create(RUNS, run)
        return {"run": run["metadata"]["name"]}

    return [Subresource(SCRIPTS, "trigger", {"create": trigger}, TRIGGER)]
