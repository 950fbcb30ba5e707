"""Checks the machine's own processes: unrequested simulation, and the watches of `--single-process`."""

from collections import Counter
from collections.abc import Iterator

from prometheus_client.parser import text_string_to_metric_families

from windlass.api.config import SHARED_WATCHES
from windlass_cluster.api import Api
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey

MAX_LISTED = 3


def find(survey: Survey) -> Iterator[str]:
    """Yield why a process would not start, or would reject its clients."""
    cluster = survey.cluster
    if cluster.runtime == "hollow" and cluster.auto_runtime:
        command = "join" if cluster.joined else "up"
        yield (
            f"node {cluster.node_name} simulates its pods without having been asked to, and would not start again. "
            f"Run `windlass down` there, and then `windlass {command}` with sudo, or with `--runtime hollow`"
        )
    if cluster.single_process:
        watches = _open_watches(survey.api)
        if watches.total() > SHARED_WATCHES:
            largest = ", ".join(f"{count} of {resource}" for resource, count in watches.most_common(MAX_LISTED))
            yield (
                f"clients have {watches.total()} watches open ({largest}), but --single-process would allow only "
                f"{SHARED_WATCHES}. Run `windlass restart --no-single-process` first"
            )


def _open_watches(api: Api) -> Counter[str]:
    """Count them by resource. An API server that does not respond has none."""
    code, body = api.fetch("/metrics")
    watches = Counter[str]()
    for family in text_string_to_metric_families(body.decode() if code == 200 else ""):
        if family.name == "apiserver_longrunning_requests":
            for sample in family.samples:
                watches[sample.labels["resource"]] += int(sample.value)
    return watches
