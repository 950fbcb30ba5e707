"""Reads the filters of the calling thread's network namespace. All functions block."""

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache

from windlass.errors import NetworkDriverError
from windlass_hostlib.hostnet import iptables
from windlass_hostlib.hostnet.inbound.iptables_rules import ENTRY, read_iptables
from windlass_hostlib.hostnet.inbound.model import Filter
from windlass_hostlib.hostnet.inbound.nftables_rules import Json, read_nftables
from windlass_hostlib.hostnet.tools import find_tool, run_tool

_VERSIONS = {"ip": (4,), "ip6": (6,), "inet": (4, 6)}
_IPTABLES_NFT = {"ip": "iptables-nft", "ip6": "ip6tables-nft"}
_IPTABLES_TABLES = ("filter", "mangle", "security")


def read_filters() -> list[Filter]:
    """Return the filters that can deny a connection; none on a host without a firewall. Raises NetworkDriverError."""
    return [found for found in (*_legacy_filters(), *_nftables_filters()) if found.can_deny]


def _legacy_filters() -> Iterator[Filter]:
    for version in (4, 6):
        for tool in iptables.backends(version):
            if not tool.endswith("-nft") and find_tool(tool):
                yield read_iptables(run_tool(tool, *iptables.LOCK_WAIT, "-S"), tool, "filter", version)


def _nftables_filters() -> Iterator[Filter]:
    if not find_tool("nft"):
        return
    for item in _list("chains"):
        chain = item.get("chain", {})
        is_input = chain.get("hook") == "input" and chain.get("type") == "filter"
        if is_input and chain["family"] in _VERSIONS and not chain["table"].startswith("windlass"):
            yield from _filters_of(chain)


def _filters_of(chain: Json) -> list[Filter]:
    family = chain["family"]
    table = chain["table"]
    tool = _IPTABLES_NFT.get(family)
    if tool and table in _IPTABLES_TABLES and chain["name"] == ENTRY:
        # nft does not show the conditions of iptables' extensions, and iptables fails on most rules that nft wrote.
        with suppress(NetworkDriverError):
            rules = run_tool(tool, "-t", table, "-S")
            if f"-P {ENTRY} " in rules:
                return [read_iptables(rules, tool, table, _VERSIONS[family][0])]

    @cache
    def elements_of(kind: str, name: str) -> Sequence[Json]:
        found = [item[kind] for item in _list(kind, family, table, name) if kind in item]
        return list(found[0].get("elem", ()))

    listing = _list("table", family, table, options=["--terse"])
    has_flags = any("flags" in item.get("table", {}) for item in listing)  # nft 1.0 garbles them in JSON
    if has_flags and "\tflags dormant" in run_tool("nft", "--terse", "list", "table", family, table):
        return []
    return [read_nftables(listing, chain, version, elements_of) for version in _VERSIONS[family]]


def _list(*what: str, options: Sequence[str] = ()) -> list[Json]:
    try:
        return list(json.loads(run_tool("nft", "--json", *options, "list", *what))["nftables"])
    except ValueError as error:
        raise NetworkDriverError(f"`nft --json list {' '.join(what)}` printed invalid JSON: {error}") from error
