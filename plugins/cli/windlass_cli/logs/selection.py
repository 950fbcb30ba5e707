"""Finds the existing and the deleted pods that the arguments of `windlass logs` mean."""

import re
from typing import NamedTuple

import click

from windlass import NotFoundError, Obj
from windlass.apimachinery.meta import labels_of
from windlass.apis.resources import PODS, REPLICATIONCONTROLLERS
from windlass.commands import Scope, Target
from windlass_cli.logs.history import read_records, with_records
from windlass_cli.logs.namesakes import of_newest_owners, of_one_object
from windlass_cli.logs.sources import Query
from windlass_cli.toolkit.pods import pod_selector

JOB_NAME = "batch.kubernetes.io/job-name"
OWNER_GROUPS = ("apps", "batch")


class Selection(NamedTuple):
    """`query` finds the pods that exist. Nothing can write more lines if `is_deleted`."""

    pods: list[Obj]
    query: Query
    is_deleted: bool = False


def select(scope: Scope, target: Target | None, query: Query, *, history: bool | None) -> Selection:
    """Return the pods of a target, or else of the query's selector.

    `history` is None by default. Raises WindlassError.
    """
    try:
        obj = scope.get(target.kind.resource, target.name) if target else {}
    except NotFoundError:
        found = _of_deleted(scope, target, query, history=history) if target and history is not False else None
        if found is None:
            raise
        return found
    if target and obj.get("kind") == "CronJob" and history is not False:
        found = _of_cron_job(scope, target, obj, query, history=history)
        if found is not None:
            return found
    if target and target.kind.resource == PODS:
        query = query._replace(field_selector=f"metadata.name={target.name}")
        pods = [obj]
    else:
        query = query._replace(label_selector=pod_selector(target, obj) if target else query.label_selector)
        pods = scope.items(PODS, query.label_selector)
    if history is False or not (history or _has_period(query) or not pods or obj.get("kind") == "Job"):
        return Selection(pods, query)
    if target and _is_recorded(target):
        records = read_records(scope, _filter(target), query.params) or []
        current = of_one_object(records, target.kind.kind, obj)
    else:
        records = read_records(scope, {"labelSelector": query.label_selector}, query.params) or []
        current = of_newest_owners(records, obj)
    records = _choose(records, current, query, history=history)
    is_deleted = not target and not pods and bool(records) and all(record["deleted"] for record in records)
    return Selection(with_records(pods, records), query, is_deleted)


def _has_period(query: Query) -> bool:
    return bool(query.params["sinceSeconds"] or query.params["sinceTime"])


def _is_recorded(target: Target) -> bool:
    """Return whether records name the target, as the pod or as one of its owners."""
    return target.kind.resource in (PODS, REPLICATIONCONTROLLERS) or target.kind.resource.group in OWNER_GROUPS


def _choose(records: list[Obj], current: list[Obj], query: Query, *, history: bool | None) -> list[Obj]:
    """Return all records for `--history`, and otherwise the `current` ones."""
    if history:
        return records
    if _has_period(query) and len(current) < len(records):
        click.echo("note: earlier objects with the same name are left out; --history includes them", err=True)
    return current


def _of_deleted(scope: Scope, target: Target, query: Query, *, history: bool | None) -> Selection | None:
    """Return the pods of an object that does not exist, or None if the history does not know it."""
    records = read_records(scope, _filter(target), query.params)
    if records == [] and _has_period(query) and read_records(scope, {**_filter(target), "limit": "1"}, {}):
        return Selection([], query, is_deleted=True)  # its pods ran before the period
    if not records:
        return None
    records = _choose(records, of_one_object(records, target.kind.kind, {}), query, history=history)
    return Selection(with_records([], records), query, is_deleted=True)


def _of_cron_job(scope: Scope, target: Target, obj: Obj, query: Query, *, history: bool | None) -> Selection | None:
    """Return a CronJob's pods, or None without a history. Those of later runs are recognized by their Job's name."""
    records = read_records(scope, _filter(target), query.params)
    if records is None:
        return None
    chosen = _choose(records, of_one_object(records, target.kind.kind, obj), query, history=history)
    recorded_uids = {record["uid"] for record in records}
    chosen_uids = {record["uid"] for record in chosen}
    scheduled = re.compile(rf"{re.escape(target.name)}-\d{{8}}")

    def is_wanted(pod: Obj) -> bool:
        if pod["metadata"]["uid"] in recorded_uids:
            return pod["metadata"]["uid"] in chosen_uids
        return bool(scheduled.fullmatch(labels_of(pod).get(JOB_NAME, "")))

    pods = list(filter(is_wanted, scope.items(PODS, JOB_NAME)))
    return Selection(with_records(pods, chosen), query._replace(label_selector=JOB_NAME, is_wanted=is_wanted))


def _filter(target: Target) -> dict[str, str]:
    return {"name": target.name} if target.kind.resource == PODS else {"workload": f"{target.kind.kind}/{target.name}"}
