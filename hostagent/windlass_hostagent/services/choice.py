"""Chooses the Service proxy and the NetworkPolicy driver for `auto`, and reports what a fallback costs."""

import shutil
import subprocess

from windlass import NetworkDriverError
from windlass.logs import get_logger
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition

NFT_SECONDS = 120
log = get_logger(__name__)


def why_not_nftables() -> str:
    """Return why this process cannot use nftables, or '' if it can. Raises NetworkDriverError if nft hangs."""
    found = shutil.which("nft")
    if found is None:
        return "nft is not installed"
    command = [found, "list", "tables"]
    try:
        tried = subprocess.run(command, capture_output=True, text=True, check=False, timeout=NFT_SECONDS)  # noqa: S603 - found above
    except subprocess.TimeoutExpired:
        # A fallback would run beside the rules that an earlier agent left, so the agent must start again instead.
        raise NetworkDriverError(f"`nft list tables` did not finish within {NFT_SECONDS} s") from None
    return f"nft does not work on this node: {tried.stderr.strip()}" if tried.returncode else ""


def choose_proxy() -> str:
    """Return `nftables` if it is usable, else `userspace`."""
    why = why_not_nftables()
    if not why:
        return "nftables"
    log.warning("services_without_nftables", proxy="userspace", reason=why)
    return "userspace"


def choose_policies() -> str:
    """Return `nftables` if it is usable, else `none`: a driver that cannot work would block every pod."""
    why = why_not_nftables()
    if not why:
        return "nftables"
    log.warning("policies_without_nftables", reason=why)
    return "none"


def fallbacks(*, proxy: str, policies: str) -> list[Degradation]:
    """Return the degraded states that `auto` leads to on this host. An explicit choice is not a degraded state."""
    missing = lacking(Ability.POD_NETWORK)
    if missing:
        message = (
            f"Without {missing}, pods have no network of their own, cluster IPs and DNS do not work and "
            f"NetworkPolicies are not enforced. For a pod network, {remedy()}."
        )
        return [Degradation(DegradedCondition.NETWORK, "NotRoot", message)]
    effects = []
    if policies == "auto":
        effects.append("NetworkPolicies are not enforced")
    if proxy == "auto":
        effects.append("Services use the slower userspace proxy, which hides client addresses")
    why = why_not_nftables() if effects else ""
    if not why:
        return []
    message = (
        f"{' and '.join(effects)} ({why}). Install the package nftables, on a kernel with nf_tables: "
        f"{install_hint('nftables')}, and then run "
        "`windlass restart`."
    )
    return [Degradation(DegradedCondition.NETWORK, "NftablesUnavailable", message)]
