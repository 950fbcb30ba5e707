"""Chooses the Service proxy and the NetworkPolicy driver for `auto`, and reports what a fallback costs.

If nft hangs, the choice raises NetworkDriverError. A fallback would run beside the rules that an earlier agent left.
"""

import shutil
from collections.abc import Callable
from functools import cached_property

from windlass.logs import get_logger
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass_hostlib.nft_support import RulesetTrying, find_nft_error

NO_POLICIES = "NetworkPolicies are not enforced"
SLOW_SERVICES = "Services use the slower userspace proxy, which hides client addresses"
log = get_logger(__name__)


class DriverChoice:
    """Uses each `nftables` driver whose rules the kernel accepts. `build` returns the driver of a name."""

    def __init__(self) -> None:
        self._effects: dict[str, list[str]] = {}
        """What each obstacle costs."""

    def proxy[T](self, build: Callable[[str], T]) -> T:
        """Return the proxy `nftables` if it works, else `userspace`."""
        return self._first_working(build, "userspace", SLOW_SERVICES)

    def policies[T](self, build: Callable[[str], T]) -> T:
        """Return the driver `nftables` if it works, else `none`: a driver that cannot work would block every pod."""
        return self._first_working(build, "none", NO_POLICIES)

    def degradations(self) -> list[Degradation]:
        """Return the degraded states that the choices so far have led to."""
        missing = lacking(Ability.POD_NETWORK)
        if missing:
            message = (
                f"Without {missing}, pods have no network of their own, cluster IPs and DNS do not work and "
                f"NetworkPolicies are not enforced. For a pod network, {remedy()}."
            )
            return [Degradation(DegradedCondition.NETWORK, "NotRoot", message)]
        if not self._effects:
            return []
        causes = [f"{' and '.join(sorted(effects))}: {obstacle}." for obstacle, effects in self._effects.items()]
        message = " ".join([*causes, "Then run `windlass restart`."])
        return [Degradation(DegradedCondition.NETWORK, "NftablesUnavailable", message)]

    def _first_working[T](self, build: Callable[[str], T], fallback: str, effect: str) -> T:
        obstacle = self._why_not_nft
        if not obstacle:
            driver = build("nftables")
            obstacle = driver.try_rules() if isinstance(driver, RulesetTrying) else ""
            if not obstacle:
                return driver
        log.warning("nftables_unusable", effect=effect, reason=obstacle)
        self._effects.setdefault(obstacle, []).append(effect)
        return build(fallback)

    @cached_property
    def _why_not_nft(self) -> str:
        if shutil.which("nft") is None:
            return f"nft is not installed. Install the package nftables: {install_hint('nftables')}"
        error = find_nft_error("list", "tables")
        if error:
            return f"nft does not work on this node ({error}). Load the kernel module nf_tables"
        return ""
