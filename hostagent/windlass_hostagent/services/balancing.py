"""A node's part of LoadBalancer Services: announces their addresses and serves their health checks."""

import asyncio

from windlass import ObjView
from windlass.plugin.interfaces.proxy import AddressAnnouncing, AddressQuerying, ProxyDriver
from windlass_hostagent.node.lease import NodeLease
from windlass_hostagent.pods.context import AgentContext, object_reference
from windlass_hostagent.services.announcer import AddressAnnouncer
from windlass_hostagent.services.health_checks import HealthChecks
from windlass_hostagent.services.proxier import ServiceProxier
from windlass_hostagent.services.takeover import Takeover
from windlass_hostlib.reachability.monitor import ReachabilityMonitor


def start_balancing(
    group: asyncio.TaskGroup,
    context: AgentContext,
    driver: ProxyDriver,
    proxier: ServiceProxier,
    lease: NodeLease,
    *,
    reachability: ReachabilityMonitor | None,
) -> None:
    """Start both. Called before the informers run, after the proxier has added its index to theirs."""
    assert context.services is not None
    assert context.endpoint_slices is not None

    def report(service: ObjView, message: str) -> None:
        context.recorder.event(
            object_reference("Service", service), "Warning", "FailedToStartServiceHealthcheck", message
        )

    checks = HealthChecks(
        (context.services, context.endpoint_slices),
        context.node_name,
        is_healthy=lambda: proxier.is_healthy,
        report=report,
    )
    group.create_task(checks.run(), name="health-checks")
    if isinstance(driver, AddressAnnouncing):
        announcer = AddressAnnouncer(
            driver,
            context.services,
            context.node_name,
            last_heartbeat=lambda: lease.renewed_at,
            clock=context.clock,
            lease_seconds=lease.duration_seconds,
            takeover=Takeover(context.node_name, reachability, driver, context.clock)
            if reachability is not None and isinstance(driver, AddressQuerying)
            else None,
        )
        group.create_task(_announce(announcer, proxier), name="announcer")


async def _announce(announcer: AddressAnnouncer, proxier: ServiceProxier) -> None:
    await proxier.set_up.wait()
    await announcer.run()
