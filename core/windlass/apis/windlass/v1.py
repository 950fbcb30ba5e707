"""windlass.dev/v1: PluginReports."""

from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.names import validate_path_segment
from windlass.apimachinery.schema import Bool, ListOf, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import PLUGINREPORTS
from windlass.apis.windlass.names import report_name
from windlass.errors import FieldError

OPENAPI_PREFIX = "dev.windlass.v1"


class PluginFailure(ObjectSchema):
    """A call into a plugin that has failed, or that is overdue."""

    call = Str("Name of the handler or method.", required=True)
    subject = Str("Object that the call was for, if any.")
    message = Str("What went wrong.", required=True)
    since = Time("Time of the first failure.")


class ReportedPlugin(ObjectSchema):
    """One plugin of a process."""

    name = Str("Name of the plugin.", required=True)
    state = Str("One of loaded, skipped, failed and blocked.", required=True)
    distribution = Str("Package of a third-party plugin, or `file`. Absent for a built-in plugin.")
    version = Str("Version of that package.")
    reason = Str("Why the plugin is not loaded, or the last error of a loaded plugin.")
    drivers = ListOf("Registrations that the process uses, such as `runtimes/docker`.", Str(""))
    volume_sources = ListOf("Volume sources and provisioners that its volume drivers serve.", Str(""))
    failures = ListOf("The latest calls that are overdue, or have failed in the last hour.", PluginFailure)
    from_cluster = Bool("Whether it was installed with `windlass plugins install --cluster`.")


class PluginReportSpec(ObjectSchema):
    """A process and its plugins."""

    process = Str("One of apiserver, manager and hostagent.", required=True)
    instance = Str("Name of the agent's node, or host and port of another process.", required=True)
    version = Str("Version of Windlass.", required=True)
    commit = Str("Abbreviated Git commit of Windlass, if it is known.")
    renew_time = Time("Time of the last renewal. Agents do not renew their reports.")
    plugins = ListOf("Every plugin that the process has found.", ReportedPlugin)


class PluginReport(ApiObject):
    """The plugins of one running process, written by that process."""

    spec = Nested("The process and its plugins.", PluginReportSpec, required=True)


def _failed(obj: Obj) -> str:
    return ",".join(plugin["name"] for plugin in obj["spec"].get("plugins") or () if plugin["state"] == "failed")


class PluginReportStrategy(Strategy):
    """Behaviour of plugin reports."""

    columns = (
        Column("Process", lambda obj, _now: obj["spec"]["process"], description="Type of the process."),
        Column("Version", lambda obj, _now: obj["spec"]["version"], description="Version of Windlass."),
        Column("Failed", lambda obj, _now: _failed(obj), description="Plugins that have failed."),
        AGE,
    )

    def check_name(self, name: str) -> list[str]:
        """Allow colons."""
        return validate_path_segment(name)

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select the reports with a failure, so that a diagnosis need not read those of all nodes."""
        plugins = (obj.get("spec") or {}).get("plugins") or ()
        is_failing = any(plugin["state"] == "failed" or plugin.get("failures") for plugin in plugins)
        return {"failing": "true" if is_failing else "false"}

    def validate(self, obj: Obj) -> list[FieldError]:
        """Require the name that belongs to the process, because access is granted by name."""
        spec = obj.get("spec") or {}
        name = obj["metadata"].get("name")
        wanted = report_name(spec.get("process", ""), spec.get("instance", ""))
        return [] if name == wanted else [invalid("metadata.name", name, f"must be {wanted} for this process")]


KINDS = (builtin_kind(PLUGINREPORTS, PluginReport, PluginReportStrategy()),)
