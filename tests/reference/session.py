"""Sends cases to one server. An answer is (status code, body)."""

import asyncio
from collections import defaultdict
from dataclasses import dataclass
from urllib.parse import parse_qsl

import orjson

from tests.reference.seeds import NAMESPACE, edited, kinds
from windlass.client.messages import HttpRequest
from windlass.errors import RequestTimeoutError

WAIT_SECONDS = 60
MERGE = "application/merge-patch+json"
IN_NAMESPACE = f"/api/v1/namespaces/{NAMESPACE}"
FIXTURES = (
    ("/api/v1/namespaces", NAMESPACE, {}),
    (f"{IN_NAMESPACE}/serviceaccounts", "default", {}),
    (f"{IN_NAMESPACE}/serviceaccounts", "other", {}),
    ("/apis/scheduling.k8s.io/v1/priorityclasses", "other", {"value": 1000}),
    ("/apis/node.k8s.io/v1/runtimeclasses", "other", {"handler": "runc", "overhead": {"podFixed": {"cpu": "100m"}}}),
)
"""What the seeds refer to and admission looks up."""
NOT_STORED = 0
"""The status code of a case whose seed the server has rejected."""


@dataclass(frozen=True)
class Resource:
    collection: str
    verbs: frozenset
    subresources: frozenset


def group_path(kind):
    version = kind.base["apiVersion"]
    return "/api/v1" if version == "v1" else f"/apis/{version}"


def entries(kind, discovery):
    """Return what a discovery document lists for a kind: the resource first, then its subresources."""
    listed = sorted(discovery.get("resources", ()), key=lambda one: one["name"])
    plural = next((one["name"] for one in listed if one["kind"] == kind.base["kind"] and "/" not in one["name"]), None)
    return [one for one in listed if one["name"].partition("/")[0] == plural]


def resource_of(kind, listed):
    main, *others = listed
    scope = f"/namespaces/{NAMESPACE}" if main["namespaced"] else ""
    subresources = frozenset(one["name"].partition("/")[2] for one in others)
    return Resource(f"{group_path(kind)}{scope}/{main['name']}", frozenset(main["verbs"]), subresources)


class Session:
    def __init__(self, transport, *, is_reference=False):
        self._transport, self._is_reference = transport, is_reference
        self._slots = asyncio.Semaphore(8 if is_reference else 1)

    async def call(self, method, path, body=None, query="", content_type="application/json"):
        headers = {"Content-Type": content_type, "Accept": "application/json", "User-Agent": "comparison"}
        request = HttpRequest(method, path, parse_qsl(query), headers, None if body is None else orjson.dumps(body))
        async with self._slots:
            try:
                response = await self._transport.request(request)
            except RequestTimeoutError as error:  # kube-apiserver closes the connection when a handler panics
                return 500, {"message": str(error)}
        try:
            return response.status, orjson.loads(response.body)
        except orjson.JSONDecodeError:
            return response.status, {"message": response.body.decode(errors="replace")}

    async def _poll(self, path, is_done):
        async with asyncio.timeout(WAIT_SECONDS):
            while not is_done(*(answer := await self.call("GET", path))):
                await asyncio.sleep(0.01)
        return answer[1]

    async def prepare(self):
        for collection, name, content in FIXTURES:
            code, body = await self.call("POST", collection, {"metadata": {"name": name}, **content})
            assert code in (201, 409), body
        if not self._is_reference:
            await self.call("DELETE", "/apis/storage.k8s.io/v1/storageclasses")  # the reference has no default class
        for kind in kinds().values():
            if kind.definition:
                path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
                code, body = await self.call("POST", path, kind.definition)
                assert code in (201, 409), body
                await self._poll(group_path(kind), lambda code, _: code == 200)
        return self

    async def discover(self, kind):
        return entries(kind, (await self.call("GET", group_path(kind)))[1])

    async def _remove(self, path):
        await self.call("DELETE", path, {"gracePeriodSeconds": 0, "propagationPolicy": "Background"})
        code, left = await self.call("GET", path)
        if code == 404:
            return
        if left["kind"] == "Namespace":
            await self.call("PUT", f"{path}/finalize", {**left, "spec": {}})
        if left["kind"] != "CustomResourceDefinition":
            await self.call("PATCH", path, {"metadata": {"finalizers": None}}, content_type=MERGE)
        await self._poll(path, lambda code, _: code == 404)

    async def _settled(self, kind, path, created):
        def is_settled(_, obj):
            conditions = obj.get("status", {}).get("conditions") or ()
            return any(one["type"] == kind.settled and one.get("reason") != "Installing" for one in conditions)

        return await self._poll(path, is_settled) if kind.settled else created

    async def _with_status(self, path, stored, status, resource):
        for subresource in sorted(resource.subresources & {"approval", "status"}):
            code, written = await self.call("PUT", f"{path}/{subresource}", {**stored, "status": status})
            stored = written if code == 200 else stored
        return stored

    async def _send(self, case, resource, stored):
        if case.method == "DISCOVER":
            return 200, {"resources": {one["name"]: one for one in await self.discover(kinds()[case.kind])}}
        path, body = resource.collection, case.body
        if case.method == "LIST":
            return await self.call("GET", path, query=case.query)
        if case.method != "POST" or case.subresource:
            path = f"{path}/{case.seed['metadata']['name']}/{case.subresource}".rstrip("/")
        if case.method in ("POST", "PUT") and body is None:
            body = edited(stored if stored and case.method == "PUT" else case.seed, case.edits)
        elif case.method == "DELETE" and body is not None:
            body = {**body, "dryRun": ["All"]}
        query = case.query if case.method == "GET" or case.is_real else f"dryRun=All&{case.query}"
        return await self.call(case.method, path, body, query, case.content_type)

    async def _send_all(self, cases, resource, stored=None):
        if self._is_reference:
            answers = await asyncio.gather(*(self._send(case, resource, stored) for case in cases))
        else:
            answers = [await self._send(case, resource, stored) for case in cases]
        return {case.id: answer for case, answer in zip(cases, answers, strict=True)}

    async def answers(self, kind, resource, cases):
        """Return the answers to cases of one kind, by id."""
        by_seed = defaultdict(list)
        for case in cases:
            by_seed[case.id if case.is_real else orjson.dumps(case.seed) if case.stored else None].append(case)
        found = await self._send_all(by_seed.pop(None, []), resource)
        for group in by_seed.values():
            path = f"{resource.collection}/{group[0].seed['metadata']['name']}"
            if not group[0].stored:
                found |= await self._send_all(group, resource)
                await self._remove(path)
                continue
            code, created = await self.call("POST", resource.collection, group[0].seed)
            if code != 201:
                found |= {case.id: (NOT_STORED, created) for case in group}
                continue
            try:
                stored = await self._settled(kind, path, created)
                if "status" in group[0].seed:
                    stored = await self._with_status(path, stored, group[0].seed["status"], resource)
                stored["metadata"].pop("managedFields", None)
                found |= await self._send_all(group, resource, stored)
            finally:
                await self._remove(path)
        return found
