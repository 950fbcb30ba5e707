"""The discovery documents that list groups, versions and resources, in plain and aggregated form."""

from collections.abc import Sequence
from typing import Any

import falcon.asgi
import orjson

from windlass.api.http.negotiation import negotiate, wants_aggregated_discovery
from windlass.api.http.paths import PAGE_NOT_FOUND
from windlass.api.http.request import ApiRequest
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.subresources import Attached, subresources_of
from windlass.errors import NotFoundError
from windlass.plugin.apiserver import RemoteVersion

Versions = dict[str, list[KindDefinition] | RemoteVersion]
VERBS = ("create", "delete", "deletecollection", "get", "list", "patch", "update", "watch")
OTHER_PATHS = ("/healthz", "/livez", "/metrics", "/openapi/v2", "/openapi/v3", "/readyz", "/version")


def _verbs(kind: KindDefinition) -> list[str]:
    if kind.verbs is not None:
        return list(kind.verbs)
    return [verb for verb in VERBS if not (kind.kind == "Namespace" and verb == "deletecollection")]


def _subresources(kind: KindDefinition, attached: Attached) -> list[tuple[str, str, str, str, list[str]]]:
    """Return the name, group, version, kind and verbs of each subresource."""
    own = (kind.group, kind.version, kind.kind)
    served = subresources_of(kind, attached)
    return [(name, *(described.kind or own), list(described.verbs)) for name, described in served.items()]


def _api_resources(kind: KindDefinition, attached: Attached) -> list[dict[str, Any]]:
    main: dict[str, Any] = {
        "name": kind.plural,
        "singularName": kind.singular,
        "namespaced": kind.namespaced,
        "kind": kind.kind,
        "verbs": _verbs(kind),
    }
    if kind.short_names:
        main["shortNames"] = list(kind.short_names)
    if kind.categories:
        main["categories"] = list(kind.categories)
    entries = [main]
    for name, group, version, response_kind, verbs in _subresources(kind, attached):
        entry = {
            "name": f"{kind.plural}/{name}",
            "singularName": "",
            "namespaced": kind.namespaced,
            "kind": response_kind,
            "verbs": verbs,
        }
        if (group, version) != (kind.group, kind.version):
            entry |= {"group": group, "version": version}
        entries.append(entry)
    return entries


def _aggregated_resource(kind: KindDefinition, attached: Attached) -> dict[str, Any]:
    entry: dict[str, Any] = {
        "resource": kind.plural,
        "responseKind": {"group": kind.group, "version": kind.version, "kind": kind.kind},
        "scope": "Namespaced" if kind.namespaced else "Cluster",
        "singularResource": kind.singular,
        "verbs": _verbs(kind),
    }
    if kind.short_names:
        entry["shortNames"] = list(kind.short_names)
    if kind.categories:
        entry["categories"] = list(kind.categories)
    subresources = [
        {
            "subresource": name,
            "responseKind": {"group": group, "version": version, "kind": response_kind},
            "verbs": verbs,
        }
        for name, group, version, response_kind, verbs in _subresources(kind, attached)
    ]
    return entry | ({"subresources": subresources} if subresources else {})


class Discovery:
    """The encoded documents. `remote` are the group versions of aggregated API servers."""

    def __init__(
        self, kinds: Sequence[KindDefinition], attached: Attached, address: str, remote: Sequence[RemoteVersion] = ()
    ) -> None:
        self._attached = attached
        self._documents: dict[str, bytes] = {}
        self._aggregated: dict[tuple[str, str], bytes] = {}
        own: dict[str, dict[str, list[KindDefinition]]] = {}
        for kind in kinds:
            own.setdefault(kind.group, {}).setdefault(kind.version, []).append(kind)
        core = own.pop("", {})
        versions: dict[str, Versions] = {group: dict(by_version) for group, by_version in own.items()}
        for remote_version in remote:
            versions.setdefault(remote_version.group, {})[remote_version.version] = remote_version
        # Clients resolve a bare name, such as `queues`, to the first group that has it. A third party's kind may be
        # older.
        versions = dict(sorted(versions.items(), key=lambda item: item[0].endswith(".windlass.dev")))
        addresses = [{"clientCIDR": "0.0.0.0/0", "serverAddress": address}]
        self._add("/api", {"kind": "APIVersions", "versions": list(core), "serverAddressByClientCIDRs": addresses})
        self._add(
            "/apis", {"kind": "APIGroupList", "apiVersion": "v1", "groups": [_group(g, v) for g, v in versions.items()]}
        )
        for version, members in core.items():
            self._add_resources(f"/api/{version}", version, members)
        for group, listed in versions.items():
            self._add(f"/apis/{group}", {"kind": "APIGroup", "apiVersion": "v1", **_group(group, listed)})
            for version, members in own.get(group, {}).items():
                self._add_resources(f"/apis/{group}/{version}", f"{group}/{version}", members)
        for form in ("v2", "v2beta1"):
            self._aggregated["/api", form] = _aggregated({"": dict(core)} if core else {}, attached, form)
            self._aggregated["/apis", form] = _aggregated(versions, attached, form)
        self._add("/", {"paths": [*sorted(self._documents), *OTHER_PATHS]})

    def _add(self, path: str, document: dict[str, Any]) -> None:
        self._documents[path] = orjson.dumps(document)

    def _add_resources(self, path: str, group_version: str, kinds: Sequence[KindDefinition]) -> None:
        resources = [entry for kind in kinds for entry in _api_resources(kind, self._attached)]
        self._add(
            path, {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": group_version, "resources": resources}
        )

    def respond(self, req: ApiRequest, resp: falcon.asgi.Response) -> None:
        """Respond with the document for the request's path. Raises 404, 406."""
        form = wants_aggregated_discovery(req.header(b"accept"))
        if (req.path, form) in self._aggregated:
            resp.content_type = f"application/json;g=apidiscovery.k8s.io;v={form};as=APIGroupDiscoveryList"
            resp.data = self._aggregated[req.path, form]
        elif req.path in self._documents:
            negotiate(req.header(b"accept"), forms=False)
            resp.data = self._documents[req.path]
        else:
            raise NotFoundError(PAGE_NOT_FOUND)
        resp.vary = ("Accept",)


def _group(group: str, versions: Versions) -> dict[str, Any]:
    listed = [{"groupVersion": f"{group}/{version}", "version": version} for version in versions]
    return {"name": group, "versions": listed, "preferredVersion": listed[0]}


def _aggregated_version(
    version: str, members: list[KindDefinition] | RemoteVersion, attached: Attached
) -> dict[str, Any]:
    if isinstance(members, RemoteVersion):
        return members.document
    resources = [_aggregated_resource(kind, attached) for kind in members]
    return {"version": version, "resources": resources, "freshness": "Current"}


def _aggregated(groups: dict[str, Versions], attached: Attached, form: str) -> bytes:
    items = [
        {
            "metadata": {"name": group},
            "versions": [_aggregated_version(version, members, attached) for version, members in versions.items()],
        }
        for group, versions in groups.items()
    ]
    version = f"apidiscovery.k8s.io/{form}"
    return orjson.dumps({"kind": "APIGroupDiscoveryList", "apiVersion": version, "metadata": {}, "items": items})
