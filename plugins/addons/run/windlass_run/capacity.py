"""Checks that a namespace can have the claims of a run. The pods of an array would otherwise wait for them forever."""

import asyncio
import time
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

import orjson

from windlass import ForbiddenError, NotFoundError, Obj
from windlass.apis.resources import JOBS, PERSISTENTVOLUMECLAIMS, RESOURCEQUOTAS, STORAGECLASSES
from windlass.client import Client
from windlass.objects import annotations_of, int_value, labels_of
from windlass_run import names
from windlass_run.manifests import claim_spec
from windlass_run.programs import Report

NO_CLASS = "the cluster has no default StorageClass"
BUILT_IN_CLASS = "standard"
DIRECTORY_PROVISIONER = "windlass.dev/hostpath"
RELEASE_SECONDS = 30
POLL_SECONDS = 0.2
OF_CONFIG_MAP = {"configmaps": 1, "count/configmaps": 1}


async def obstacle(client: Client, namespace: str, count: int, size: str, report: Report) -> str:
    """Return why a run cannot have `count` claims, or ''.

    Fetched runs are deleted early if that frees enough of a quota.
    """
    needed = _usage([{"spec": claim_spec(size)}] * count)
    lacking, rejection = await asyncio.gather(_lacking(client, namespace, needed), _rejection(client, namespace, size))
    if lacking and await _free(client, namespace, lacking, report):
        deadline = time.monotonic() + RELEASE_SECONDS
        while lacking and time.monotonic() < deadline:
            await asyncio.sleep(POLL_SECONDS)
            lacking = await _lacking(client, namespace, needed)
        rejection = await _rejection(client, namespace, size)
    if lacking.keys() - OF_CONFIG_MAP.keys():
        claims = "a claim" if count == 1 else f"{count} claims"
        return f"{claims} of {size} would exceed the namespace's quota of {', '.join(sorted(lacking))}"
    return rejection


def _usage(claims: Sequence[Obj]) -> Counter[str]:
    """Return what a run with these claims takes of a quota, because of its launcher."""
    size = sum(int_value(claim["spec"]["resources"]["requests"]["storage"]) for claim in claims)
    counts = dict.fromkeys(("persistentvolumeclaims", "count/persistentvolumeclaims"), len(claims))
    return Counter({"requests.storage": size, **counts, **OF_CONFIG_MAP})


async def _lacking(client: Client, namespace: str, needed: Counter[str]) -> Counter[str]:
    """Return by how much `needed` would exceed the tightest quota, for each resource where it would."""
    lacking = Counter[str]()
    with suppress(ForbiddenError, NotFoundError):
        for quota in (await client.list(RESOURCEQUOTAS, namespace))["items"]:
            hard = (quota.get("spec") or {}).get("hard") or {}
            used = (quota.get("status") or {}).get("used") or {}
            for name in needed.keys() & hard.keys():
                lacking |= Counter({name: int_value(used.get(name, "0")) + needed[name] - int_value(hard[name])})
    return lacking


async def _class_of_claim(client: Client, namespace: str, size: str) -> str:
    """Return the StorageClass that a claim would get, or ''. Raises ForbiddenError."""
    metadata = {"generateName": "run-"}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": claim_spec(size)}
    path = f"/api/v1/namespaces/{namespace}/persistentvolumeclaims"
    response = await client.raw("POST", path, params={"dryRun": "All"}, body=claim)
    return str(orjson.loads(response.body)["spec"].get("storageClassName") or "")


async def _rejection(client: Client, namespace: str, size: str) -> str:
    try:
        return "" if await _class_of_claim(client, namespace, size) else NO_CLASS
    except ForbiddenError as error:
        return error.message.rpartition("is forbidden: ")[2]


async def can_outgrow(client: Client, namespace: str, size: str) -> bool:
    """Return whether a claim of a size is allowed, and would be a node's directory, which the size does not limit."""
    name = ""
    with suppress(ForbiddenError, NotFoundError):
        name = await _class_of_claim(client, namespace, size)
        return bool(name) and (await client.get(STORAGECLASSES, name))["provisioner"] == DIRECTORY_PROVISIONER
    return name == BUILT_IN_CLASS  # a member may not read classes


async def _free(client: Client, namespace: str, lacking: Counter[str], report: Report) -> bool:
    """Delete the oldest fetched runs to free `lacking`. If they do not suffice, delete none and return False."""
    with suppress(ForbiddenError):
        jobs = (await client.list(JOBS, namespace, label_selector=names.LABEL))["items"]
        claims = (await client.list(PERSISTENTVOLUMECLAIMS, namespace, label_selector=names.LABEL))["items"]
        chosen = []
        for job in sorted(filter(_is_dispensable, jobs), key=lambda job: job["metadata"]["creationTimestamp"]):
            name = job["metadata"]["name"]
            rest = lacking - _usage([claim for claim in claims if labels_of(claim)[names.LABEL] == name])
            if rest != lacking:
                chosen.append(name)
                lacking = rest
        if not lacking:
            for name in chosen:
                with suppress(NotFoundError):
                    await client.delete(JOBS, name, namespace, propagation_policy="Background")
                report(f"deleted {name}, whose files were fetched, to stay within the namespace's quota")
            return True
    return False


def _is_dispensable(job: Obj) -> bool:
    annotations = annotations_of(job)
    return names.LAUNCHER in annotations and names.FETCHED in annotations and names.KEEP not in annotations
