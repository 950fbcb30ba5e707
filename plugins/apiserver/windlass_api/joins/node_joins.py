"""`/apis/windlass.dev/v1/nodejoins`: issues a joining machine's certificate. Nothing but the Node is stored.

The certificate covers the node's name and addresses, and both must be unused: the name grants access to that node's
pods, and the API server trusts whatever serves at the address. Creating the Node reserves both in one write, so only
one of two competing machines succeeds.

A dry run returns no certificate, but shows a machine whether it is behind a NAT. The same key may repeat a request.
A node may do that without a token, to move to another address; see `moves`.
"""

import base64
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass.aio.fairness import offload
from windlass.api.config import ApiConfig
from windlass.api.http.body import read_body
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, json_response
from windlass.api.resources.endpoints import RawResource
from windlass.api.resources.handler import creation_context
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import API_SERVER_USER, validate_ip_address
from windlass.apimachinery.schema import ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import KindDefinition
from windlass.apis.meta.v1 import ApiObject
from windlass.apiserver.context import Server
from windlass.auth.revocation import record_issue, revocation_time
from windlass.certificates import is_rotating
from windlass.errors import AlreadyExistsError, ConflictError, FieldError, ForbiddenError, UnavailableError
from windlass.plugin.interfaces.authn import NODE_PREFIX
from windlass.registry.errors import invalid
from windlass.registry.generic.decoding import decode_body
from windlass.registry.options import Body, RequestContext
from windlass.registry.registry import Registry
from windlass_api.certificates.api_hosts import (
    RESERVED,
    HostSet,
    addresses_of,
    api_hosts,
    is_control_plane,
    parse_address,
    server_addresses,
)
from windlass_api.certificates.authority import load_authority
from windlass_api.joins.moves import may_lose_address, readiness, set_addresses
from windlass_kinds.core.v1.nodes.annotations import JOIN_KEY

OF_OTHER_NODE = "it is the address of node"
"""A joining machine recognizes this, and may wait for the other node to move."""


class NodeJoinSpec(ObjectSchema):
    """The identity that the node requests."""

    openapi_name = "dev.windlass.v1.NodeJoinSpec"

    addresses = ListOf("Addresses at which the node's agent is reachable.", Str("An IP address."), min_items=1)
    request = Str(
        "A certificate signing request, PEM in base64. Only its key is used; the subject is ignored.", required=True
    )


class NodeJoinStatus(ObjectSchema):
    """The issued certificate."""

    openapi_name = "dev.windlass.v1.NodeJoinStatus"

    certificate = Str("The certificate, PEM in base64.")
    source = Str("Of a dry run: the address from which the request came, unless a node forwarded it.")
    encryption = Str("Of a dry run: the setting of the encrypted network, if there is one.")
    trusted_network = Str("Of a dry run: `true` if the administrator accepts clear text between the nodes.")


class NodeJoin(ApiObject):
    """Requests the identity of a new node. `metadata.name` is the node's name."""

    openapi_name = "dev.windlass.v1.NodeJoin"

    spec = Nested("The identity that the node requests.", NodeJoinSpec, required=True)
    status = Nested("The issued certificate.", NodeJoinStatus)


NODE_JOINS = KindDefinition(
    "windlass.dev", "v1", "NodeJoin", "nodejoins", "nodejoin", namespaced=False, schema=NodeJoin, verbs=("create",)
)


class NodeJoinHandler:
    """Issues node certificates with the cluster's CA."""

    def __init__(self, nodes: Registry, config: ApiConfig) -> None:
        self._pki = Path(config.pki_dir)
        self._lifetime_seconds = config.certificate_seconds
        self._nodes = nodes
        self._reader = nodes.backend.reader
        self._taken = list(config.service_cidrs)
        """The ranges that no node may use."""
        if not validate_ip_address(config.host):
            self._taken.append(config.host)

    async def create(self, req: ApiRequest) -> ApiResponse:
        """Handle a NodeJoin. Raises 403, 409 (the Node has another key or other addresses), 422, 503 (no CA key)."""
        context = creation_context(req)
        body = await read_body(req)
        join, errors = await offload(decode_body, NODE_JOINS, body, context, when=body.large)
        name = (join.get("metadata") or {}).get("name") or ""
        user = req.context.user.name
        if user.startswith(NODE_PREFIX) and user != NODE_PREFIX + name:
            raise ForbiddenError(f"{user} may only request its own certificate")
        source = (req.scope.get("client") or ("",))[0]
        if not errors:
            # Another server may have just accepted a join.
            await self._nodes.backend.cache.read_barrier(self._nodes.backend.barrier_timeout_seconds)
            errors = [] if name else [FieldError("metadata.name", "Required value")]
            errors += self._address_errors(join, name, user, source)
        if errors:
            raise invalid(NODE_JOINS, name, errors)
        if is_rotating(self._pki):  # the holder of a leaked key can still create tokens
            raise UnavailableError("the cluster's CA is being replaced: join after `windlass rotate-ca finish`")
        authority = load_authority(self._pki, self._lifetime_seconds)
        try:
            key, fingerprint = authority.read_request(base64.b64decode(join["spec"]["request"]))
        except ValueError as error:
            raise invalid(NODE_JOINS, name, [FieldError("spec.request", f"Invalid value: {error}")]) from error
        moving = await self._reserve_name(context, join, fingerprint, source)
        if context.dry_run:  # it reserves no name, so it gets no certificate
            join["status"] = self._preview(source)
        else:
            revoked = revocation_time(self._nodes.backend.cache.lookup, name)
            certificate = authority.certify_node(name, join["spec"]["addresses"], key, revoked)
            await record_issue(self._nodes.backend.store, name, authority.read_own(certificate)[1].issued)
            if moving is not None:
                await self._move(moving, join["spec"]["addresses"])
            join["status"] = {"certificate": base64.b64encode(certificate).decode()}
        return json_response(join, 201)

    def _preview(self, source: str) -> dict[str, str]:
        setting = self._reader.get("configmaps", "kube-system", "windlass-encryption") or {}
        namespace = self._reader.get("namespaces", "", "kube-system") or {}
        view = {
            "source": self._outer_address(source),
            "encryption": (setting.get("data") or {}).get("setting"),
            "trustedNetwork": annotations_of(namespace).get("windlass.dev/trusted-network"),
        }
        return {name: value for name, value in view.items() if value}

    def _outer_address(self, source: str) -> str:
        """Return '' for the address of a control plane or its pods, which a request to the shared address may get."""
        planes = filter(is_control_plane, self._reader.list("nodes"))
        ranges = _pod_ranges(planes)
        is_inner = validate_ip_address(source) or source in HostSet(server_addresses(self._reader), ranges)
        return "" if is_inner else str(parse_address(source))

    async def _reserve_name(
        self, context: RequestContext, join: Mapping[str, Any], fingerprint: str, source: str
    ) -> Mapping[str, Any] | None:
        """Create the Node, or accept the key that joined it. That key may move to `source`, the request's address.

        Return the Node if it is to move.
        """
        name = join["metadata"]["name"]
        if context.user.name.startswith(NODE_PREFIX):
            known = (await self._nodes.get("", name)).obj
            if annotations_of(known).get(JOIN_KEY) != fingerprint:
                raise ForbiddenError(f"node {name} has not joined with this key")
        else:
            metadata = {"name": name, "annotations": {JOIN_KEY: fingerprint}}
            addresses = [{"type": "InternalIP", "address": address} for address in join["spec"]["addresses"]]
            node = {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": {"addresses": addresses}}
            try:
                await self._nodes.create(context, "", Body(node))
            except AlreadyExistsError:
                known = (await self._nodes.get("", name)).obj
                if annotations_of(known).get(JOIN_KEY) != fingerprint:
                    raise
            else:
                return None
        return known if _is_move(known, join["spec"]["addresses"], source, context.user.name) else None

    async def _move(self, node: Mapping[str, Any], addresses: Sequence[str]) -> None:
        """Take the addresses from the lost Nodes that still list them, and give them to `node`."""
        wanted = _canonical(addresses)
        for other in self._reader.list("nodes"):
            name = other["metadata"]["name"]
            if name == node["metadata"]["name"] or wanted.isdisjoint(addresses_of(other)):
                continue
            if not may_lose_address(other):
                raise ConflictError(f"{min(wanted & addresses_of(other))}: {OF_OTHER_NODE} {name}")
            await set_addresses(self._nodes, other, sorted(addresses_of(other) - wanted))
        await set_addresses(self._nodes, node, addresses)

    def _address_errors(self, join: Mapping[str, Any], name: str, user: str, source: str) -> list[FieldError]:
        is_known = self._reader.get("nodes", "", name) is not None
        proven = _canonical([source]) if is_known else set()
        others = {
            address: node["metadata"]["name"]
            for node in self._reader.list("nodes")
            if node["metadata"]["name"] != name
            for address in addresses_of(node)
            if not (address in proven and may_lose_address(node))
        }
        # A node can connect from any address of its pods' range.
        pod_ranges = _pod_ranges(self._reader.list("nodes")) if user.startswith(NODE_PREFIX) else []
        in_use = HostSet(server_addresses(self._reader), self._taken)
        # The address of a joining control plane may be in `--tls-san` already. It has the CA's key in any case.
        reserved = in_use if user == API_SERVER_USER else api_hosts(self._pki, self._reader, (), name)
        addresses = join["spec"].get("addresses") or ()
        return list(_check_addresses(addresses, others, in_use, reserved, HostSet((), pod_ranges)))


def _pod_ranges(nodes: Iterable[Mapping[str, Any]]) -> list[str]:
    return [cidr for node in nodes for cidr in (node.get("spec") or {}).get("podCIDRs") or ()]


def _canonical(addresses: Iterable[str]) -> set[str]:
    return {str(parse_address(text)) for text in addresses if not validate_ip_address(text)}


def _is_move(node: Mapping[str, Any], addresses: Sequence[str], source: str, user: str) -> bool:
    """Return whether a repeated join has a new address. Raises 409 if the Node may not move there. Pure."""
    name = node["metadata"]["name"]
    new = _canonical(addresses) - addresses_of(node)
    if unknown := new - _canonical([source]):
        raise ConflictError(
            f"node {name} has joined without the address {min(unknown)}, and does not connect from it: "
            "delete the Node to join with other addresses"
        )
    # A machine with a valid certificate has watched the Node's heartbeats. One that needs the token could not.
    if new and readiness(node) == "True" and not user.startswith(NODE_PREFIX):
        raise ConflictError(
            f"node {name} is Ready at another address, so this machine may be a copy of it. If it is the same machine, "
            "run `windlass down`, and join again once the Node is not Ready"
        )
    return bool(new)


def _check_addresses(
    addresses: Sequence[str], others: Mapping[str, str], in_use: HostSet, reserved: HostSet, pods: HostSet
) -> Iterable[FieldError]:
    """Yield the errors in a new node's addresses. Pure."""
    if not addresses:
        yield FieldError("spec.addresses", "Required value")
    for index, text in enumerate(addresses):
        field = f"spec.addresses[{index}]"
        if validate_ip_address(text):
            yield FieldError(field, f'Invalid value: "{text}": must be an IP address')
            continue
        address = parse_address(text)
        if address.is_loopback or address.is_link_local or address.is_multicast or address.is_unspecified:
            yield FieldError(field, f'Invalid value: "{text}": other nodes cannot reach this address')
        elif str(address) in others:
            yield FieldError(field, f'Invalid value: "{text}": {OF_OTHER_NODE} {others[str(address)]}')
        elif text in in_use:
            yield FieldError(field, f'Invalid value: "{text}": it is in use by the cluster')
        elif text in reserved:
            yield FieldError(field, f'Invalid value: "{text}": {RESERVED}')
        elif text in pods:
            yield FieldError(field, f'Invalid value: "{text}": it is in the pod range of a node')


def endpoints(server: Server) -> list[RawResource]:
    """Return `nodejoins`."""
    handler = NodeJoinHandler(server.registries.fixed["", "v1", "nodes"], server.settings)
    return [RawResource(NODE_JOINS, {"create": handler.create})]
