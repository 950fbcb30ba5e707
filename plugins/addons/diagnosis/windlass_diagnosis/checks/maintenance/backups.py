"""The API servers' scheduled backups of the store."""

from collections.abc import AsyncIterator

import orjson

from windlass import Obj
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.scheduled_backups import PATH


async def examine(namespace: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield a warning for kube-system for each server whose last attempt has failed or hangs."""
    if namespace["metadata"]["name"] != "kube-system":
        return
    servers = []
    with cluster.optional():  # only administrators may read the errors
        servers = orjson.loads(await cluster.text(PATH))["items"]
    for server in servers:
        if server["state"] == "failed":
            url = server.get("server")
            where = f" at {url}" if url else ""
            cause = f"The cluster's scheduled backup failed{where}: {server['error'].removesuffix('.')}."
            fix = "Fix that on the control plane. The API server tries again every minute."
            evidence = [f"reported by the API server{where}"] if url else []
            yield Problem("ClusterBackupFailed", cause, fix, evidence, severity="warning")
