"""Takes a running cluster through the stages between the plain and the encrypted network.

Each stage begins when every Ready node has reported the previous one, so no two are more than a stage apart. A node
that is not Ready takes the final stage when it returns. The stage is stored, so the command can be repeated after an
interruption.
"""

import json
import time
from collections.abc import Sequence
from dataclasses import replace

from windlass.apimachinery.meta import annotations_of, is_ready
from windlass.apimachinery.types import Obj
from windlass.cli.local.output import report, warn
from windlass.errors import ConfigError, WindlassError
from windlass_cluster.api import Api, error_message
from windlass_cluster.cluster import Cluster
from windlass_cluster.encryption.host import check_wireguard
from windlass_cluster.zookeeper.membership import FIRST_PORT, PORTS_PER_MEMBER
from windlass_hostlib import encryption
from windlass_hostlib.encryption import REPORT, SETTING, Setting, Stage, report_of

STAGES = list(Stage)
NAMESPACE_PATH = f"/api/v1/namespaces/{encryption.NAMESPACE}"
CONFIG_MAPS = f"{NAMESPACE_PATH}/configmaps"
SSH_PORT = 22
STAGE_SECONDS = 45.0
POLL_SECONDS = 0.2
SILENT = "its agent does not respond; it must run as root and with the network driver bridge"


def check_possible(cluster: Cluster, *, encrypts: bool) -> None:
    """Raise ConfigError if this machine cannot change the encryption."""
    if cluster.joined:
        raise ConfigError("encryption is a setting of the whole cluster; change it on a control plane")
    if encrypts and not (cluster.has_pod_network and cluster.network == "bridge"):
        raise ConfigError("--encrypt needs a node on this machine with real containers and the network driver bridge")
    if encrypts:
        check_wireguard()


class Switch:
    """Turns the encryption on or off, and rotates its keys. The methods raise WindlassError."""

    def __init__(self, api: Api, cluster: Cluster) -> None:
        self._api = api
        stored = self._call("GET", f"{CONFIG_MAPS}/{encryption.CONFIG_MAP}", missing_ok=True).get("data") or {}
        copies = (annotations_of(node).get(SETTING, "") for node in self._nodes())
        self._setting = Setting.parse(stored.get(encryption.KEY) or max(copies, default=""))
        self._plain_ports = (SSH_PORT, cluster.port, *range(FIRST_PORT, FIRST_PORT + PORTS_PER_MEMBER))

    def turn_on(self) -> None:
        """Encrypt. If a tunnel does not come up, the plain network is restored, and has not been interrupted."""
        # The stored stage is repeated, because an interrupted run may not have reached every node. Index 0 is OFF.
        first = max(STAGES.index(self._setting.stage), 1)
        for stage in STAGES[first:]:
            problems = self._enter(replace(self._setting, stage=stage, plain_ports=self._plain_ports))
            if problems and stage is Stage.PREPARED and not self._private_nodes():
                ports = sorted({report_of(node).port for node in self._nodes() if report_of(node).key})
                self._enter(replace(self._setting, stage=Stage.OFF))
                raise WindlassError(
                    f"the network stays unencrypted:\n{problems}\nA tunnel needs UDP port "
                    f"{', '.join(map(str, ports or [encryption.DEFAULT_PORT]))} to be open on the control planes."
                )
            _check(problems)
        self._finish("The network between the nodes is encrypted")

    def turn_off(self) -> None:
        """Return to the plain network, and record that the administrator trusts it."""
        hidden = self._private_nodes()
        if hidden:
            raise WindlassError(f"only the encrypted network reaches {', '.join(hidden)}; remove such nodes first")
        self._call("PATCH", NAMESPACE_PATH, {"metadata": {"annotations": {encryption.TRUSTED: "true"}}})
        for stage in reversed(STAGES[: STAGES.index(self._setting.stage)]):
            problems = self._enter(replace(self._setting, stage=stage), needs_tunnels=False)
            if problems:
                warn(problems)  # a node whose tunnels do not work must not keep the others from leaving them
        self._finish("The network between the nodes is not encrypted")

    def rotate(self) -> None:
        """Have every node replace its key."""
        if self._setting.stage is not Stage.ON:
            raise WindlassError("--rotate-keys needs an encrypted network; run `windlass up --encrypt`")
        _check(self._enter(replace(self._setting, rotation=self._setting.rotation + 1)))
        self._finish("The nodes have new keys")

    def _private_nodes(self) -> list[str]:
        """Return the names of the nodes that the others reach only through tunnels."""
        nodes = self._nodes()
        return [node["metadata"]["name"] for node in nodes if report_of(node).is_private and len(nodes) > 1]

    def _finish(self, message: str) -> None:
        report(message)
        late = [node["metadata"]["name"] for node in self._nodes() if not is_ready(node)]
        if late:
            warn(f"nodes that are not Ready follow when they return: {', '.join(late)}")

    def _enter(self, setting: Setting, *, needs_tunnels: bool = True) -> str:
        """Store a setting, and wait for the nodes. Return the lines about those that have not applied it."""
        self._setting = setting
        text = "" if setting.stage is Stage.OFF else str(setting)
        stored = {"metadata": {"name": encryption.CONFIG_MAP}, "data": {encryption.KEY: str(setting)}}
        if not self._call("PUT", f"{CONFIG_MAPS}/{encryption.CONFIG_MAP}", stored, missing_ok=True):
            self._call("POST", CONFIG_MAPS, stored)
        deadline = time.monotonic() + STAGE_SECONDS
        while True:
            problems = {}
            for node in self._nodes():
                name = node["metadata"]["name"]
                if annotations_of(node).get(SETTING, "") != text:  # admission copies it at any write
                    self._call("PATCH", f"/api/v1/nodes/{name}", {}, missing_ok=True)
                    problems[name] = "the API server needs the plugin windlass-network-wireguard"
                elif is_ready(node):
                    problem = _problem_of(node, text, needs_tunnels=needs_tunnels)
                    if problem:
                        problems[name] = problem
            if not problems or time.monotonic() > deadline:
                return "\n".join(f"  node {name}: {problem}" for name, problem in problems.items())
            time.sleep(POLL_SECONDS)

    def _nodes(self) -> Sequence[Obj]:
        return list(self._call("GET", "/api/v1/nodes")["items"])

    def _call(self, method: str, path: str, body: Obj | None = None, *, missing_ok: bool = False) -> Obj:
        headers = {"Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        code, response = self._api.fetch(
            path, headers, None if body is None else json.dumps(body).encode(), method=method
        )
        if code == 404 and missing_ok:
            return {}
        if code not in (200, 201):
            raise WindlassError(f"{method} {path}: {error_message(code, response)}; run the command again")
        return dict(json.loads(response))


def _problem_of(node: Obj, setting: str, *, needs_tunnels: bool) -> str:
    found = report_of(node)
    if not setting:
        return SILENT if REPORT in annotations_of(node) else ""
    if found.applied != setting:
        return found.problem or SILENT
    return found.problem if needs_tunnels else ""


def _check(problems: str) -> None:
    if problems:
        raise WindlassError(f"not all nodes have followed; correct that, and run the command again:\n{problems}")
