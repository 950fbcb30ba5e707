"""The environment variables with Services' addresses, named as by the kubelet and Docker links."""

from collections.abc import Iterable, Sequence

from windlass import ObjView

MASTER = ("default", "kubernetes")
CACHED_NAMESPACES = 64


class ServiceEnvCache:
    """Builds the variables once for all pods of a namespace, and again when its Services have changed."""

    def __init__(self) -> None:
        self._built: dict[str, tuple[Sequence[ObjView], dict[str, str]]] = {}

    def linked(self, services: Sequence[ObjView], namespace: str) -> dict[str, str]:
        """Return `service_env` with links. Never mutate the result."""
        known = self._built.get(namespace)
        if known is None or known[0] != services:  # an informer's unchanged objects compare by identity
            if len(self._built) >= CACHED_NAMESPACES:
                self._built.clear()
            self._built[namespace] = (services, service_env(services, namespace, links=True))
        return self._built[namespace][1]


def service_env(services: Iterable[ObjView], namespace: str, *, links: bool) -> dict[str, str]:
    """Return a pod's variables for the Service `kubernetes`, and with `links` for all Services of its namespace."""
    chosen: dict[str, ObjView] = {}
    for service in services:
        meta = service["metadata"]
        if (meta["namespace"], meta["name"]) == MASTER:
            chosen.setdefault(meta["name"], service)
        elif links and meta["namespace"] == namespace:
            chosen[meta["name"]] = service
    env: dict[str, str] = {}
    for name in sorted(chosen):
        env.update(_variables(name, chosen[name].get("spec") or {}))
    return env


def _variables(name: str, spec: ObjView) -> dict[str, str]:
    address = spec.get("clusterIP") or ""
    ports = spec.get("ports") or ()
    if address in ("", "None") or not ports:
        return {}
    prefix = name.upper().replace("-", "_")
    env = {f"{prefix}_SERVICE_HOST": str(address), f"{prefix}_SERVICE_PORT": str(ports[0]["port"])}
    for port in ports:
        if port.get("name"):
            env[f"{prefix}_SERVICE_PORT_{port['name'].upper().replace('-', '_')}"] = str(port["port"])
    shown = f"[{address}]" if ":" in address else address
    for place, port in enumerate(ports):
        protocol = str(port.get("protocol") or "TCP")
        number = str(port["port"])
        url = f"{protocol.lower()}://{shown}:{number}"
        if place == 0:
            env[f"{prefix}_PORT"] = url
        key = f"{prefix}_PORT_{number}_{protocol.upper()}"
        env |= {key: url, f"{key}_PROTO": protocol.lower(), f"{key}_PORT": number, f"{key}_ADDR": str(address)}
    return env
