"""Keeps the objects of each Website as planned. Garbage collection deletes them with it."""

from windlass.apis.resources import DEPLOYMENTS, INGRESSES, SERVICES
from windlass.operators import Handling, Operator
from windlass_websites import RESOURCE
from windlass_websites.plan import plan

OWNED = {"deployments": DEPLOYMENTS, "services": SERVICES, "ingresses": INGRESSES}
websites = Operator("websites", RESOURCE, owns=list(OWNED.values()))


@websites.reconcile
async def publish(it: Handling) -> None:
    """Apply what one Website needs, and report its URL."""
    for plural, manifest in plan(it.obj):
        await it.own(OWNED[plural], manifest)
    it.status["url"] = f"http://{it.obj['spec']['host']}/"
