"""Store the records of releases and their plans, within limits. The Release is written first, then its content."""

import base64
from collections.abc import Sequence
from contextlib import suppress
from itertools import count
from typing import NamedTuple

import orjson

from windlass.aio.fairness import offload
from windlass.apimachinery.apply import envelope
from windlass.apimachinery.meta import new_uid
from windlass.apimachinery.types import Obj
from windlass.apis.resources import RELEASES
from windlass.clock import rfc3339
from windlass.errors import RevisionMismatchError, TooLargeError
from windlass.registry.backend import Backend
from windlass_api.releases import sealing
from windlass_api.releases.journal import Journal
from windlass_api.releases.kinds import CONTENT, IN_PROGRESS, RELEASE, Phase
from windlass_api.releases.plan import Plan
from windlass_api.releases.steps import is_workload
from windlass_kinds.rules.published_ports import pod_spec_of

RELEASES_PER_APPLICATION = 10
RELEASES_PER_NAMESPACE = 500
BYTES_PER_NAMESPACE = 32 * 1024 * 1024
PART_BYTES = 512 * 1024
MAX_IMAGES = 1000
MAX_IMAGE_LENGTH = 512


class Application(NamedTuple):
    """Where the releases of some files are recorded."""

    namespace: str
    name: str


def application_of(record: Obj) -> Application:
    """Return the application of a Release."""
    return Application(record["metadata"]["namespace"], record["spec"]["application"])


class History:
    """The methods raise the store's errors."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend

    async def records(self, application: Application) -> list[Obj]:
        """Return an application's Releases, the oldest first. Never change them."""
        await self._backend.cache.read_barrier(self._backend.barrier_timeout_seconds)
        stored = self._backend.cache.kind_cache(RELEASE).select(application.namespace)
        records = [cached.bare for cached in stored if cached.name.rpartition(".")[0] == application.name]
        return sorted(records, key=lambda record: record["spec"]["number"])

    async def load(self, record: Obj) -> Plan:
        """Return the plan of a Release. Raises 410 if it cannot be read."""
        parts = []
        for key in _content_keys(record):
            stored = await self._backend.store.get(key)
            parts.append(orjson.loads(stored.value)["data"] if stored else "")
        return await offload(_plan_of, await sealing.read_key(self._backend), _label(record), parts)

    async def begin(self, application: Application, number: int, plan: Plan, content: bytes) -> Journal:
        """Record a release whose plan is `content` in JSON. Raises KeyExistsError if another one has the number."""
        record = self._new_record(application, number, plan)
        sealed = await offload(sealing.seal, await sealing.read_key(self._backend), _label(record), content)
        if len(sealed) > BYTES_PER_NAMESPACE:
            raise TooLargeError(f"nothing was changed: a release may have {BYTES_PER_NAMESPACE >> 20} MiB, compressed")
        record["spec"]["contentBytes"] = len(sealed)
        journal = await Journal.create(self._backend, record)
        for start, key in zip(count(0, PART_BYTES), _content_keys(record)):
            part = _content(record, key.rpartition("/")[2], sealed[start : start + PART_BYTES])
            await self._backend.store.create(key, envelope.dump_object(part))
        return journal

    def _new_record(self, application: Application, number: int, plan: Plan) -> Obj:
        metadata = {
            "name": f"{application.name}.{number}",
            "namespace": application.namespace,
            "uid": new_uid(),
            "creationTimestamp": rfc3339(self._backend.clock.now()),
        }
        spec = {
            "application": application.name,
            "number": number,
            "user": {"name": plan.caller.user.name},
            "commit": plan.options.commit,
            "images": _images(plan),
            "rollbackTo": plan.rollback_to,
            "isAnonymous": plan.options.apply_set is None,
        }
        return {
            "apiVersion": RELEASES.api_version,
            "kind": RELEASE.kind,
            "metadata": metadata,
            "spec": {key: value for key, value in spec.items() if value},
            "status": {"phase": Phase.RUNNING, "step": 0},
        }

    async def trim(self, application: Application) -> None:
        """Delete the oldest releases beyond the limits."""
        records = await self.records(application)
        await self.forget(_expendable(records)[: max(len(records) - RELEASES_PER_APPLICATION, 0)])
        stored = self._backend.cache.kind_cache(RELEASE).select(application.namespace)
        await self.forget(_beyond_namespace_limits([cached.bare for cached in stored], records[-1:]))

    async def forget(self, records: Sequence[Obj]) -> None:
        """Delete Releases with their content."""
        store = self._backend.store
        for record in records:
            metadata = record["metadata"]
            for key in (RELEASE.key(metadata["namespace"], metadata["name"]), *_content_keys(record)):
                stored = await store.get(key)
                if stored and metadata["uid"].encode() in stored.value:
                    with suppress(RevisionMismatchError):  # another server or the garbage collector was first
                        await store.delete(key, revision=stored.revision)


def _expendable(records: Sequence[Obj]) -> list[Obj]:
    """Return all but the newest and the last good release, so that a series of failures leaves one to return to."""
    good = [record for record in records if record["status"]["phase"] in (Phase.APPLIED, Phase.READY)]
    return [record for record in records[:-1] if record not in good[-1:]]


def _beyond_namespace_limits(records: Sequence[Obj], kept: Sequence[Obj]) -> list[Obj]:
    number = len(records)
    size = sum(record["spec"]["contentBytes"] for record in records)
    if number <= RELEASES_PER_NAMESPACE and size <= BYTES_PER_NAMESPACE:
        return []
    candidates = [record for record in records if record not in kept and record["status"]["phase"] not in IN_PROGRESS]
    candidates.sort(key=lambda record: (not record["spec"].get("isAnonymous"), _age_key(record)))
    surplus = []
    for record in candidates:
        if number <= RELEASES_PER_NAMESPACE and size <= BYTES_PER_NAMESPACE:
            break
        surplus.append(record)
        number -= 1
        size -= record["spec"]["contentBytes"]
    return surplus


def _age_key(record: Obj) -> tuple[str, int]:
    return record["metadata"]["creationTimestamp"], record["spec"]["number"]


def _label(record: Obj) -> str:
    return f"{record['metadata']['namespace']}/{record['metadata']['name']}"


def _content_keys(record: Obj) -> list[str]:
    """Return the parts' keys. They depend on the UID, because a deleted Release's content stays for a moment."""
    metadata = record["metadata"]
    starts = range(0, record["spec"]["contentBytes"], PART_BYTES)
    prefix = f"{metadata['name']}.{metadata['uid'][:8]}"
    return [CONTENT.key(metadata["namespace"], f"{prefix}.{index}") for index in range(len(starts))]


def _content(record: Obj, name: str, data: bytes) -> Obj:
    metadata = record["metadata"]
    owner = {"apiVersion": RELEASES.api_version, "kind": RELEASE.kind, "name": metadata["name"], "uid": metadata["uid"]}
    place = {"name": name, "namespace": metadata["namespace"], "creationTimestamp": metadata["creationTimestamp"]}
    return {
        "apiVersion": RELEASES.api_version,
        "kind": CONTENT.kind,
        "metadata": place | {"uid": new_uid(), "ownerReferences": [owner]},
        "data": base64.b64encode(data).decode(),
    }


def _plan_of(key: bytes, label: str, parts: Sequence[str]) -> Plan:
    sealed = b"".join(map(base64.b64decode, parts))
    return Plan.from_json(orjson.loads(sealing.unseal(key, label, sealed)))


def _images(plan: Plan) -> list[str]:
    images: list[object] = []
    for result in filter(is_workload, plan.results):
        with suppress(AttributeError, TypeError):  # an object that is not checked yet may be malformed
            spec = pod_spec_of(result.manifest.obj)
            containers = (*(spec.get("containers") or ()), *(spec.get("initContainers") or ()))
            images += [container.get("image") for container in containers]
            images += [(volume.get("image") or {}).get("reference") for volume in spec.get("volumes") or ()]
    names = [image for image in images if isinstance(image, str) and len(image) <= MAX_IMAGE_LENGTH]
    return list(dict.fromkeys(names))[:MAX_IMAGES]
