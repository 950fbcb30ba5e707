"""The option `--allow-egress` of a drill."""

from collections.abc import Sequence
from dataclasses import replace
from ipaddress import ip_network

import click

from windlass.apis.resources import NAMESPACES
from windlass.client import Client
from windlass_kinds.objects.egress import EgressLimit

ALL = "all"


def parse_limit(values: Sequence[str]) -> EgressLimit | None:
    """Return the limit that the option's values ask for, or None for no limit. Raises click.BadParameter."""
    try:
        ranges = tuple(ip_network(value, strict=False) for value in values if value != ALL)
    except ValueError as error:
        message = f"{error}; give a range such as 192.0.2.0/24, or {ALL}"
        raise click.BadParameter(message, param_hint="--allow-egress") from error
    return None if ALL in values else EgressLimit(ranges)


async def apply_limit(client: Client, limit: EgressLimit | None) -> None:
    """Give a running drill this limit. A repeated command restores no store, but may ask for another one."""
    stored = EgressLimit.of(await client.get(NAMESPACES, EgressLimit.NAMESPACE))
    if limit is not None and stored is not None:
        limit = replace(limit, spares_system_pods=stored.spares_system_pods)
    if limit != stored:
        annotations = {EgressLimit.ANNOTATION: None if limit is None else str(limit)}
        await client.patch(NAMESPACES, EgressLimit.NAMESPACE, {"metadata": {"annotations": annotations}})


def describe_limit(limit: EgressLimit | None) -> str:
    """Return the line with which a drill reports its egress."""
    if limit is None:
        return "egress is allowed: pods reach outside services"
    return f"egress is blocked: {limit.describe()}. To change that, repeat this command with --allow-egress"
