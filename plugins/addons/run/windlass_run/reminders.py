"""Reminds a user who submits a run of earlier ones whose results are only in the cluster."""

from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

from windlass import ApiError
from windlass.apis.resources import JOBS
from windlass.client import Client
from windlass_run import names, retention, states
from windlass_run.programs import Report
from windlass_run.workdir.records import Record, unfetched_uids

NOTICE = timedelta(days=3)
MAX_NAMED = 5


async def remind(client: Client, namespace: str, directory: Path, report: Report) -> None:
    """Name this machine's unfetched runs that expire soon, or whose checkpoints a new run in a directory would miss."""
    uids = unfetched_uids()
    if not uids:
        return
    expiring = []
    from_here = []
    with suppress(ApiError):
        for job in (await client.list(JOBS, namespace, label_selector=names.LABEL))["items"]:
            if states.is_finished(job) and job["metadata"]["uid"] in uids and retention.is_unfetched(job):
                expiry = retention.expiry_of(job)
                name = job["metadata"]["name"]
                if expiry and expiry - datetime.now(UTC) < NOTICE:
                    expiring.append(f"{name} (until {expiry:%Y-%m-%d %H:%M})")
                elif any(place.local == directory for place in Record(job).places):
                    from_here.append(name)
    found = expiring + from_here
    if found:
        listed = ", ".join(found[:MAX_NAMED])
        rest = f" and {len(found) - MAX_NAMED} more" if len(found) > MAX_NAMED else ""
        report(f"warning: finished, but not fetched: {listed}{rest}")
        report(f"hint: a new run gets their results only after `windlass runs fetch NAME -n {namespace}`")
