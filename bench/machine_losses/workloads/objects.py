"""ConfigMaps, which each machine creates through its own API server."""

from tests.support.simulator.clients import by_name, request

CONFIGMAPS = "/api/v1/namespaces/default/configmaps"


class Workload:
    name = "objects"
    extensions = ()
    interval_seconds = 0.25
    bounds_seconds = dict.fromkeys(("power", "cut", "drain", "replace"), 15)

    def install(self, rig):
        pass

    def check_healthy(self, rig):
        pass

    def write(self, _rig, machine, number):
        request(machine, "POST", CONFIGMAPS, {"metadata": {"name": f"write-{number}", "labels": {"app": "loss"}}})

    def stored(self, rig, _wanted):
        names = by_name(rig.operator, f"{CONFIGMAPS}?labelSelector=app%3Dloss")
        return {int(name.removeprefix("write-")) for name in names}
