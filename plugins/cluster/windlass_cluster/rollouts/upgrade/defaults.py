"""Finds what this release's defaults would stop on a machine that still runs the previous release.

The previous release carries out the upgrade, and cannot know these defaults. So `machine.inspection` calls this module
from the unpacked release, before any machine switches.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import closing

from prometheus_client.parser import text_string_to_metric_families

from windlass.api.config import SHARED_WATCHES
from windlass.cli.local.datadir import DataDir
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster

MAX_LISTED = 3


def find_conflicts(data_dir: DataDir) -> Iterator[str]:
    """Yield each thing that would stop working, with its remedy. Blocks. Raises WindlassError."""
    cluster = Cluster.load(data_dir)
    if cluster is None:
        return
    if cluster.runtime == "hollow" and cluster.auto_runtime:
        command = "join" if cluster.joined else "up"
        yield (
            f"node {cluster.node_name} simulates its pods without having been asked to, and would not start again. "
            f"Run `windlass down` there, and then `windlass {command}` with sudo, or with `--runtime hollow`"
        )
    if cluster.single_process:
        watches = _open_watches(cluster, data_dir)
        if watches.total() > SHARED_WATCHES:
            largest = ", ".join(f"{count} of {resource}" for resource, count in watches.most_common(MAX_LISTED))
            yield (
                f"clients have {watches.total()} watches open ({largest}), but --single-process would allow only "
                f"{SHARED_WATCHES}. Run `windlass restart --no-single-process` first"
            )


def _open_watches(cluster: Cluster, data_dir: DataDir) -> Counter[str]:
    """Count them by resource. An API server that does not respond has none."""
    with closing(Api.of(cluster, data_dir)) as api:
        code, body = api.fetch("/metrics")
    watches = Counter[str]()
    for family in text_string_to_metric_families(body.decode() if code == 200 else ""):
        if family.name == "apiserver_longrunning_requests":
            for sample in family.samples:
                watches[sample.labels["resource"]] += int(sample.value)
    return watches
