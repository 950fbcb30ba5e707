"""An operator that gives each ConfigMap with the label `shop` a Secret of the same name."""

from windlass import Resource, hookimpl
from windlass.operators import Operator

SECRETS = Resource("", "v1", "secrets")
shops = Operator("shops", Resource("", "v1", "configmaps"), owns=[SECRETS], label_selector="shop")
register_controllers = hookimpl(lambda: [shops.registration()])


@shops.reconcile
async def publish(it):
    await it.own(SECRETS, {"kind": "Secret", "data": {"token": "bmV3"}})
