"""The check for `windlass status` and `why`. Only the diagnosis add-on's hook imports this module."""

from collections.abc import AsyncIterator
from typing import Any

import orjson

from windlass import Obj
from windlass.apis.resources import NAMESPACES
from windlass_diagnosis import Check, Problem
from windlass_history.paths import HEALTH


async def examine(namespace: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Yield a warning for kube-system for each API server that cannot store records."""
    if namespace["metadata"]["name"] != "kube-system":
        return
    failures = []
    with cluster.optional():  # only administrators may read them, and a server without a data directory has none
        failures = orjson.loads(await cluster.text(HEALTH))["failures"]
    for failure in failures:
        where = f" at {failure['server']}" if "server" in failure else ""
        cause = f"The API server{where} cannot record pods: {failure['error']}."
        fix = "Fix that before you restart the API server, which has the latest records only in memory."
        yield Problem("HistoryNotRecorded", cause, fix, severity="warning")


CHECK = Check("history", NAMESPACES, examine)
