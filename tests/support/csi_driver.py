"""A CSI driver on grpcio, with its own registrar, that logs every call. Its volumes are directories and loop devices.

As a program: `python -m tests.support.csi_driver KUBELET_DIR DATA_DIR PAUSE NAME=CAPABILITY,CAPABILITY ...`.
On SIGTERM, its drivers stop PAUSE seconds apart.
"""

import json
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import grpc

from tests.support.kubelet_plugins import as_dict, start_at
from windlass.plugin.hostfs import mounts
from windlass_hostlib.kubelet import messages as registration
from windlass_storage.csi import messages

METHODS = {**registration.METHODS, **messages.METHODS}
CAPABILITIES = {"stage": 1, "stats": 2, "expand": 3, "multi-writer": 5, "mount-group": 6}
LOG = "calls.jsonl"


def append_to_log(data: Path, entry: dict) -> None:
    with (data / LOG).open("a") as log:
        log.write(json.dumps(entry) + "\n")


def read_log(data: Path) -> list[dict]:
    text = (data / LOG).read_text() if (data / LOG).exists() else ""
    return [json.loads(line) for line in text.split("\n")[:-1]]  # the last line may be incomplete


class CsiTestDriver:
    """`failures` has the status with which a method fails. `plugin` and `node` are what the driver reports about itself."""

    def __init__(self, name: str, kubelet_dir: Path, data: Path, capabilities=()) -> None:
        self.name, self.data, self.capabilities = name, data, list(capabilities)
        self.socket = kubelet_dir / "plugins" / name / "csi.sock"
        self.registration = kubelet_dir / "plugins_registry" / f"{name}-reg.sock"
        self.failures: dict[str, grpc.StatusCode] = {}
        self.plugin = {"type": "CSIPlugin", "name": name, "endpoint": str(self.socket), "supported_versions": ["1.0.0"]}
        topology = {"segments": {f"topology.{name}/rack": "r1"}}
        self.node = {"node_id": f"id-for-{name}", "max_volumes_per_node": 5, "accessible_topology": topology}
        self._servers = []

    def start(self) -> CsiTestDriver:
        self.data.mkdir(exist_ok=True)
        for service, path in ((messages.NODE, self.socket), (registration.REGISTRATION, self.registration)):
            handlers = {
                method: grpc.unary_unary_rpc_method_handler(partial(self._handle, method))
                for method, (owner, _, _) in METHODS.items()
                if owner == service
            }
            server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler(service, handlers)])
            start_at(server, path)
            self._servers.append(server)
        return self

    def stop(self) -> None:
        """Stop as node-driver-registrar and a driver do: only the registration socket is removed."""
        self.registration.unlink(missing_ok=True)
        while self._servers:
            self._servers.pop().stop(None).wait()

    def calls(self, *methods: str) -> list[dict]:
        """Return the logged calls of some methods; by default, of all but the queries for capabilities."""
        mine = [one for one in read_log(self.data) if one.get("driver") == self.name]
        return [one for one in mine if one["method"] in (methods or METHODS.keys() - {"NodeGetCapabilities"})]

    def _handle(self, method: str, data: bytes, context) -> bytes:
        _, request_type, response_type = METHODS[method]
        request = request_type.pb().FromString(data)
        arguments = as_dict(request)
        try:
            if method in self.failures:
                context.abort(self.failures[method], "on request")
            response = getattr(self, method, lambda _request: None)(request)
        finally:
            append_to_log(self.data, {"driver": self.name, "method": method, "arguments": arguments})
        return response_type.pb()(**response or {}).SerializeToString()

    def GetInfo(self, _request):
        return self.plugin

    def NodeGetInfo(self, _request):
        return self.node

    def NodeGetCapabilities(self, _request):
        return {"capabilities": [{"rpc": {"type": CAPABILITIES[name]}} for name in self.capabilities]}

    def NodeStageVolume(self, request):
        if not request.volume_capability.HasField("block"):
            _bind(self._directory(request.volume_id), request.staging_target_path)
        elif not self._device(request.volume_id):
            image = self.data / request.volume_id
            image.touch()
            os.truncate(image, 1 << 20)
            subprocess.run(["losetup", "--find", image], check=True)

    def NodeUnstageVolume(self, request):
        mounts.unmount_all(request.staging_target_path)
        if device := self._device(request.volume_id):
            subprocess.run(["losetup", "--detach", device], check=True)

    def NodePublishVolume(self, request):
        target = Path(request.target_path)
        if request.volume_capability.HasField("block"):
            target.touch()
            _bind(self._device(request.volume_id), str(target))
        else:
            target.mkdir(exist_ok=True)
            _bind(request.staging_target_path or self._directory(request.volume_id), str(target))

    def NodeUnpublishVolume(self, request):
        mounts.unmount_all(request.target_path)
        if Path(request.target_path).is_file():
            Path(request.target_path).unlink()

    def NodeGetVolumeStats(self, _request):
        return {
            "usage": [{"unit": 1, "total": 1000, "used": 300, "available": 600}, {"unit": 2, "total": 9, "used": 2}]
        }

    def _directory(self, handle: str) -> str:
        (self.data / handle).mkdir(exist_ok=True)
        return str(self.data / handle)

    def _device(self, handle: str) -> str:
        image = self.data / handle
        command = ["losetup", "--noheadings", "--output=NAME", "--associated", image]
        return subprocess.check_output(command, text=True).strip() if image.is_file() else ""


def _bind(source: str, target: str) -> None:
    if not mounts.mounted_kind(target):
        mounts.bind(source, target)


def main(kubelet_dir: str, data: str, pause_seconds: str, *specifications: str) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    pairs = (one.split("=") for one in specifications)
    drivers = [CsiTestDriver(name, Path(kubelet_dir), Path(data), wanted.split(",")).start() for name, wanted in pairs]
    signal.sigwait([signal.SIGTERM])
    for driver in drivers:
        driver.stop()
        time.sleep(float(pause_seconds))


if __name__ == "__main__":
    main(*sys.argv[1:])
