"""The names of PluginReports. Separate from the kind, because agents do not load schemas."""

AGENT = "hostagent"


def report_name(process: str, instance: str) -> str:
    """Return the name of a process's report.

    A Node's name has no colon, so no node can write another process's report.
    """
    return instance if process == AGENT else f"{process}:{instance}"
