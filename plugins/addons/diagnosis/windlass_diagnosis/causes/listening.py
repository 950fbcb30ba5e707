"""Ports that a container cannot open."""

import re

from windlass.apis.resources import SERVICES
from windlass.objects import labels_of
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.settings import Settings, variable_title
from windlass_diagnosis.causes.wordings import ErrorLine
from windlass_diagnosis.containers import Container
from windlass_diagnosis.ports import BIND_ALL

_PORT = re.compile(r"(?:[Pp]ort |\d\.\d{1,3}:|[\s:\]*]:|', )(\d{2,5})\b")
_NUMBER = re.compile(r"(?<![\w.])\d{2,5}(?![\w.])")
_HOST = re.compile(r"[\w.-]+")
FIRST_UNPRIVILEGED_PORT = 1024


def in_use(error_line: ErrorLine, settings: Settings) -> Cause:
    """Explain `address already in use`."""
    logged = {int(port) for port in _PORT.findall(error_line.line)[-1:]}
    own = logged or ports_of(settings.container)
    running = [other for other in settings.others if other.state("running")]
    fix = "Give one of them another port. All containers of a pod share one network address."
    for other in running:
        if shared := own & ports_of(other):
            return Cause(f"container {other.name} in the same pod also uses port {min(shared)}", fix)
    port = f"port {min(logged)}" if logged else "its port"
    if settings.pod["spec"].get("hostNetwork"):
        fix = "Remove `hostNetwork` and use a Service, or choose a port that is free on the node."
        return Cause(f"it has `hostNetwork`, and another program or pod on the node uses {port}", fix)
    if running:
        return Cause(f"container {running[0].name} in the same pod also uses {port}", fix, is_guess=True)
    return Cause(f"it opens {port} twice", "Start only one server on that port.", is_guess=True)


async def foreign_address(_error_line: ErrorLine, settings: Settings) -> Cause:
    """Explain a server that binds to an address which is not the pod's."""
    fix = BIND_ALL.replace(" instead of localhost", "")
    places = [(f"the {variable_title(name, value)}", value.text or "") for name, value in settings.variables.items()]
    places.append(("its command", settings.command_line))
    places += [(str(file.source), file.text or "") for file in settings.files.values()]
    words = [(place, set(_HOST.findall(text[:4096]))) for place, text in places]
    with settings.cluster.optional():
        for service in await settings.cluster.find(SERVICES, settings.namespace):
            name, selector = service["metadata"]["name"], service["spec"].get("selector")
            if not selector or not selector.items() <= labels_of(settings.pod).items():
                continue
            qualified = f"{name}.{settings.namespace}"
            names = {name, qualified, f"{qualified}.svc", f"{qualified}.svc.cluster.local"}
            names.add(service["spec"].get("clusterIP"))
            if place := next((place for place, hosts in words if names & hosts), None):
                because = f'it listens on the address of Service "{name}", which the pod does not have'
                return Cause(because, f"{fix} The Service is named in {place}.", is_guess=True)
    because = "it listens on an address that the pod does not have, such as that of a Service or a node"
    return Cause(because, fix, is_guess=True)


def privileged_port(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain `permission denied` for a port."""
    if not re.search(r"\b(?:bind|listen)\b", error_line.line) and not is_binding(settings):
        return None
    ports = [int(port) for port in _PORT.findall(error_line.line)[-1:]] or sorted(ports_of(settings.container))
    if not ports or ports[0] >= FIRST_UNPRIVILEGED_PORT:
        return None
    fix = f"Listen on a port from {FIRST_UNPRIVILEGED_PORT} up, and make it the Service's `targetPort`."
    return Cause(f"only root with NET_BIND_SERVICE may open port {ports[0]} there", fix)


def is_binding(settings: Settings) -> bool:
    """Return whether a Python stack trace ends in `bind`, which its error does not say."""
    return any(".bind(" in line for line in settings.log[-3:])


def ports_of(container: Container) -> set[int]:
    """Return the ports that a container declares, and the numbers in its command and variables that may be ports."""
    spec = container.spec
    variables = [entry.get("value", "") for entry in spec.get("env") or () if "PORT" in entry["name"]]
    text = " ".join([*(spec.get("command") or ()), *(spec.get("args") or ()), *variables])
    numbers = _NUMBER.findall(re.sub(r"sleep \d+", "", text[:4096]))
    return {port["containerPort"] for port in spec.get("ports") or ()} | set(map(int, numbers))
