"""Reads from a pool's status what both its table and `windlass why` report. Pure."""

from windlass import ObjView
from windlass_pools.machines import IDLE, Phase


def kept_above_maximum(pool: ObjView) -> list[str]:
    """Return why each machine stays, if more stay than the maximum allows."""
    machines = (pool.get("status") or {}).get("machines") or ()
    kept = [one for one in machines if one["phase"] == Phase.RUNNING and one.get("message", IDLE) != IDLE]
    if len(kept) <= pool["spec"]["maximum"]:
        return []
    return [f"{machine['name']} stays, because {machine['message']}" for machine in kept]


def differences(pool: ObjView) -> list[str]:
    """Return a line for each machine that has recently been less than the spec promises."""
    lines = []
    for misfit in (pool.get("status") or {}).get("misfits") or ():
        detail = misfit.get("difference") or "work that fits the spec did not fit on it"
        lines.append(f"{misfit['machine']} differs from the spec: {detail}")
    return list(dict.fromkeys(lines))
