"""Gives each Node the cluster's setting, and keeps a node from attracting another's traffic."""

import ipaddress
from dataclasses import replace
from typing import Any

from windlass import AdmissionRequest, ForbiddenError, ObjView
from windlass.objects import annotations_of
from windlass.plugin.interfaces.authn import NODE_PREFIX
from windlass_hostlib import encryption
from windlass_hostlib.encryption import SETTING, Setting, Stage, report_of

CERTIFIED = "windlass.dev/certified-addresses"
"""In a node's `extra`, while it writes its Node: the addresses in its certificate."""


class CertifiedAddresses:
    """Adds the addresses in a node's certificate to its user when it writes a Node. Admission sees no certificate."""

    async def process_request(self, req: Any, _resp: Any) -> None:
        """Extend the user."""
        if (
            req.method != "GET"
            and req.path.startswith("/api/v1/nodes")
            and req.context.user.name.startswith(NODE_PREFIX)
        ):
            certificate = (req.scope.get("extensions") or {}).get("windlass.peercert") or {}
            names = (value.strip() for kind, value in certificate.get("subjectAltName", ()) if kind == "IP Address")
            extra = {**req.context.user.extra, CERTIFIED: [str(ipaddress.ip_address(name)) for name in names]}
            req.context.user = replace(req.context.user, extra=extra)


class NodeEncryption:
    """NodeRestriction already keeps a node to its own Node, and its pod range apart from the others'."""

    name = "NodeEncryption"
    keeps_schema = True
    admits = validates = ("nodes", "nodes/status")

    def admit(self, request: AdmissionRequest) -> None:
        """Set the annotation. If the ConfigMap was deleted, each Node keeps what it has."""
        if request.obj is None or "metadata" not in request.obj:
            return
        source = request.reader.get("configmaps", encryption.NAMESPACE, encryption.CONFIG_MAP) or {}
        text = (source.get("data") or {}).get(encryption.KEY) or _setting_text(request.old)
        if Setting.parse(text).stage is not Stage.OFF:
            request.obj["metadata"]["annotations"] = {**annotations_of(request.obj), SETTING: text}
        elif SETTING in annotations_of(request.obj):
            del request.obj["metadata"]["annotations"][SETTING]

    def validate(self, request: AdmissionRequest) -> None:
        """Reject a key or a new address that another Node has, and an address that the node's certificate lacks."""
        node = request.obj
        old = request.old or {"metadata": {}}
        if node is None or "metadata" not in node or not request.user.name.startswith(NODE_PREFIX):
            return
        key = report_of(node).key
        addresses = _addresses(node)
        if not key or (key, addresses) == (report_of(old).key, _addresses(old)):
            return
        subject = f'nodes "{request.name}" is forbidden'
        if unproven := sorted(addresses - set(request.user.extra.get(CERTIFIED, ()))):
            raise ForbiddenError(f"{subject}: its certificate lacks the address {unproven[0]}; join the node again")
        for other in request.reader.list("nodes"):
            name = other["metadata"]["name"]
            if name != request.name and report_of(other).key == key:
                raise ForbiddenError(f"{subject}: its WireGuard key belongs to node {name}")
            # A node that has moved still has the certificate for its former address.
            taken = (addresses - _addresses(old)) & _addresses(other)
            if name != request.name and taken:
                raise ForbiddenError(f"{subject}: the address {min(taken)} belongs to node {name}")


def _setting_text(node: ObjView | None) -> str:
    return annotations_of(node).get(SETTING, "") if node else ""


def _addresses(node: ObjView) -> set[str]:
    listed = (node.get("status") or {}).get("addresses") or ()
    return {str(entry.get("address")) for entry in listed if entry.get("type") == "InternalIP"}
