"""Keeps the objects of each Website as planned. Garbage collection deletes them with it."""

from windlass import ObjView, Resource
from windlass.operators import Handling, Operator
from windlass.typed import DEPLOYMENTS, INGRESSES, SERVICES
from windlass_websites import RESOURCE
from windlass_websites.objects import Website
from windlass_websites.plan import plan

OWNED: dict[str, Resource[ObjView]] = {"deployments": DEPLOYMENTS, "services": SERVICES, "ingresses": INGRESSES}
websites = Operator("websites", RESOURCE, owns=list(OWNED.values()))


@websites.reconcile
async def publish(it: Handling[Website]) -> None:
    """Apply what one Website needs, and report its URL."""
    for plural, manifest in plan(it.obj):
        await it.own(OWNED[plural], manifest)
    it.status["url"] = f"http://{it.obj['spec']['host']}/"
