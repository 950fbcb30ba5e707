"""cluster.windlass.dev/v1. The authorizer chain restricts the whole group, whichever plugin serves it."""

import re

from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.schema import AnyValue, Bool, Bytes, Int, ListOf, MapOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, KindDefinition, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.errors import FieldError
from windlass.logs import get_logger
from windlass.plugin.apiserver import Write
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.model import Phase, State

OPENAPI_PREFIX = "dev.windlass.cluster.v1"
log = get_logger(__name__)


class _Part(ObjectSchema):
    openapi_prefix = OPENAPI_PREFIX


class _Kind(ApiObject):
    openapi_prefix = OPENAPI_PREFIX


class RolloutFile(_Part):
    """A file that machines download."""

    name = Str("Name of the file.", required=True)
    sha256 = Str("SHA-256 hash of its content.", required=True)
    size = Int("Size in bytes.")
    url = Str("Where to download it. If empty, it is in FileChunks.")


class ClusterPlugin(_Part):
    """A distribution of plugins."""

    name = Str("Normalized name of the distribution.", required=True)
    version = Str("Version of the distribution.", required=True)
    requirement = Str("What was requested.")
    entry_points = ListOf("Names of its plugins.", Str(""))
    builds = ListOf("Exact wheels, for each kind of Python environment.", AnyValue(""))
    node_selector = Str("Label selector for the nodes whose host agents load it.")
    config = AnyValue("Configuration sections, by name.")


class MachineChange(_Part):
    """What a rollout does."""

    kind = Str("Kind of step, such as plugins.")
    description = Str("Summary for people.")
    parameters = AnyValue("Parameters of the step.")
    files = ListOf("Files of the step.", RolloutFile)
    settle_seconds = Int("How long restarted processes must stay healthy before the next machine's turn.")


class MachineProgress(_Part):
    """One machine in a rollout."""

    name = Str("Name of the machine.", required=True)
    state = Str(f"One of {', '.join(State)}.")
    message = Str("Reason for the state.")
    beat = Str("For a machine that is off, the beat of its last report.")


class MachineRolloutSpec(_Part):
    """A rollout and its progress."""

    id = Str("Identifies the rollout.")
    change = Nested("What the rollout does.", MachineChange)
    plugins = ListOf("The cluster's plugins if the rollout succeeds.", ClusterPlugin)
    previous_plugins = ListOf("The cluster's plugins until then.", ClusterPlugin)
    survey = Str("Every machine reports when this changes.")
    accepts_new_machines = Bool("Whether machines that join accept rollouts by default.")
    phase = Str(f"One of {', '.join(Phase)}.")
    turn = Str("The machine that may restart its processes.")
    machines = ListOf("The machines, in the order of their turns.", MachineProgress)
    message = Str("Why the machines return to the previous state.")


class MachineRollout(_Kind):
    """The cluster's plugins, and the latest change to all of its machines."""

    spec = Nested("The rollout and its progress.", MachineRolloutSpec, required=True)


class MachineReportSpec(_Part):
    """A machine and its progress."""

    nodes = ListOf("Names of its nodes.", Str(""))
    is_control_plane = Bool("Whether it runs an API server and a manager.")
    accepts = Bool("Whether it accepts rollouts.")
    version = Str("Version of Windlass.")
    environment = AnyValue("Its Python, its platform and the distributions in Windlass's environment.")
    plugins = MapOf("Versions of the distributions that it has installed from the cluster.", Str(""))
    facts = AnyValue("What each kind of step reports about it.")
    survey = Str("The last survey that it has responded to.")
    rollout = Str("The rollout that the state and the message refer to.")
    state = Str("Its progress in that rollout.")
    message = Str("Reason for the state.")
    problem = Str("Why it does not have the cluster's plugins.")
    beat = Str("Changes with each report.")


class MachineReport(_Kind):
    """The state of one machine, written by that machine."""

    spec = Nested("The machine and its progress.", MachineReportSpec, required=True)


class FileChunk(_Kind):
    """A part of a file that a rollout needs. Its name is the file's SHA-256 hash and the part's index."""

    data = Bytes("Content of the part.", required=True, immutable=True)


def _column(title: str, key: str, description: str) -> Column:
    return Column(title, lambda obj, _now: obj["spec"].get(key, ""), description=description)


class RolloutStrategy(Strategy):
    """Behaviour of the rollout."""

    columns = (_column("Phase", "phase", "Progress."), _column("Turn", "turn", "The machine that is changing."), AGE)

    def check_name(self, name: str) -> list[str]:
        """Allow one object."""
        return [] if name == wire.NAME else [f"must be {wire.NAME}"]

    def validate(self, obj: Obj) -> list[FieldError]:
        """Reject what the machines could not read."""
        try:
            files = wire.rollout_of(obj).files
            wrong = [file.name for file in files if not file.has_valid_names]
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            return [invalid("spec", "", f"is malformed: {error!r}")]
        return [invalid("spec", name, "must be a file name with a SHA-256 hash") for name in wrong]


class ReportStrategy(Strategy):
    """Behaviour of machines' reports."""

    allow_create_on_update = True
    columns = (_column("Version", "version", "Version of Windlass."), _column("State", "state", "Progress."), AGE)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Reject what the control planes could not read, and what is unsafe on an administrator's machine."""
        try:
            wrong = wire.report_of(obj).unsafe_words
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            return [invalid("spec", "", f"is malformed: {error!r}")]
        return [invalid("spec.environment", word, "must be a name, a version or a wheel tag") for word in wrong]


class ChunkStrategy(Strategy):
    """Behaviour of file chunks."""

    def check_name(self, name: str) -> list[str]:
        """Require a hash and an index."""
        return [] if re.fullmatch(r"[0-9a-f]{64}-\d+", name) else ["must be a SHA-256 hash, a dash and an index"]


class RolloutLog:
    """Logs who starts a rollout and with which files, even if the server has no audit log."""

    def applies_to(self, kind: KindDefinition) -> bool:
        """Select the rollout."""
        return kind.resource == wire.ROLLOUTS

    def wrap(self, write: Write) -> None:
        """Log a write that changes what the machines are to run."""
        old = wire.rollout_of(dict(write.old or {}))
        new = wire.rollout_of(write.new or {})
        if not write.dry_run and (old.id, old.change, old.plugins) != (new.id, new.change, new.plugins):
            files = {file.name: file.sha256 for file in new.files}
            log.info("rollout_requested", user=write.user.name, id=new.id, change=new.change.description, files=files)


KINDS = (
    builtin_kind(wire.ROLLOUTS, MachineRollout, RolloutStrategy()),
    builtin_kind(wire.REPORTS, MachineReport, ReportStrategy()),
    builtin_kind(wire.CHUNKS, FileChunk, ChunkStrategy()),
)
