"""A device plugin and a DRA driver on grpcio that log every call, and a client of the pod resources socket."""

import queue
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

import grpc
from google.protobuf.json_format import MessageToDict

from windlass.files import short_path
from windlass_devices.kubelet.device_plugins.messages import METHODS as DEVICE_PLUGIN
from windlass_devices.kubelet.dra.messages import methods_of
from windlass_devices.kubelet.pod_resources.messages import METHODS as POD_RESOURCES
from windlass_hostlib.kubelet.messages import METHODS as REGISTRATION

CALL_SECONDS = 60


STREAMS = ("ListAndWatch", "NodeWatchResources")


def as_dict(message):
    """Return a message's fields, and how many of its bytes are in fields that Windlass does not declare."""
    fields, size = MessageToDict(message, preserving_proto_field_name=True), message.ByteSize()
    message.DiscardUnknownFields()
    return fields if message.ByteSize() == size else {**fields, "undeclared_bytes": size - message.ByteSize()}


def call(path, methods, method, **fields):
    """Call a method at a socket, and return the response's fields. Raises grpc.RpcError and OSError."""
    service, request, response = methods[method]
    # Otherwise channels to one address share their back-off, and each short path looks like the last.
    options = [("grpc.use_local_subchannel_pool", 1)]
    with short_path(path) as address, grpc.insecure_channel(f"unix:{address}", options) as channel:
        data = request.pb()(**fields).SerializeToString()
        return as_dict(response.pb().FromString(channel.unary_unary(f"/{service}/{method}")(data, CALL_SECONDS)))


def start_at(server, path):
    path.parent.mkdir(parents=True, exist_ok=True)
    # Renamed once it is served, so that the first call cannot fail.
    with short_path(path.with_name(f".{path.name}")) as address:
        server.add_insecure_port(f"unix:{address}")
        server.start()
    path.with_name(f".{path.name}").rename(path)


def pod_resources(kubelet_dir, method, **fields):
    return call(kubelet_dir / "pod-resources/kubelet.sock", POD_RESOURCES, method, **fields)


class _Plugin:
    """`calls` has each method with its arguments. `failures` has the status with which a method fails.

    The node sees `kubelet_dir` as `seen_as`. `info` is what the plugin watcher is told.
    """

    def __init__(self, name, kubelet_dir, seen_as=None):
        self.name, self.root, self._seen_as = name, kubelet_dir, seen_as or kubelet_dir
        self.calls, self.failures, self.info, self._servers = [], {}, {}, {}

    def arguments(self, method):
        return [arguments for called, arguments in list(self.calls) if called == method]

    def _serve(self, path, methods):
        services = {}
        for method, (service, *types) in methods.items():
            build = grpc.unary_stream_rpc_method_handler if method in STREAMS else grpc.unary_unary_rpc_method_handler
            services.setdefault(service, {})[method] = build(partial(self._handle, method, *types))
        handlers = [grpc.method_handlers_generic_handler(*service) for service in services.items()]
        server = grpc.server(ThreadPoolExecutor(8), handlers)
        start_at(server, path)
        self._servers[path] = server

    def _handle(self, method, request_type, response_type, data, context):
        request = request_type.pb().FromString(data)
        self.calls.append((method, as_dict(request)))
        if method in self.failures:
            context.abort(self.failures[method], "on request")
        if method in STREAMS:
            return (response_type.pb()(**fields).SerializeToString() for fields in getattr(self, method)(context))
        fields = getattr(self, method, lambda _request: {})(request)
        return response_type.pb()(**fields).SerializeToString()

    def GetInfo(self, _request):
        return self.info

    def stop(self, *, is_killed=False):
        """Stop serving. A plugin that is killed leaves its sockets."""
        while self._servers:
            path, server = self._servers.popitem()
            if not is_killed:
                path.unlink(missing_ok=True)
            server.stop(None).wait()


class TestDevicePlugin(_Plugin):
    """Offers the resource `name`, and prefers its last devices. A container gets `shared` at /shared, if it is set.

    Unless it `is_watched`, it registers at kubelet.sock, and again when its socket was deleted.
    """

    __test__ = False

    def __init__(self, name, kubelet_dir, count, *, is_watched=False, seen_as=None):
        super().__init__(name, kubelet_dir, seen_as)
        self.kind = name.partition("/")[2]
        self.health = {f"{self.kind}{number}": "Healthy" for number in range(count)}
        self.options = dict.fromkeys(("pre_start_required", "get_preferred_allocation_available"), not is_watched)
        self.socket = kubelet_dir / ("plugins_registry" if is_watched else "device-plugins") / f"{self.kind}.sock"
        self.info = {"type": "DevicePlugin", "name": name, "supported_versions": ["v1beta1"]}
        self.shared, self._is_watched = None, is_watched
        self._streams, self._stopping, self._thread = [], threading.Event(), None

    def start(self):
        self._stopping.clear()
        if self._is_watched:
            self._serve(self.socket, {**DEVICE_PLUGIN, **REGISTRATION})
        else:
            self.socket.parent.mkdir(parents=True, exist_ok=True)
            self._thread = threading.Thread(target=self._stay_registered)
            self._thread.start()
        return self

    def stop(self, **options):
        self._stopping.set()
        if self._thread is not None:
            self._thread.join()
        super().stop(**options)

    def register(self, **changes):
        fields = {"version": "v1beta1", "endpoint": self.socket.name, "resource_name": self.name, **changes}
        call(self.root / "device-plugins/kubelet.sock", DEVICE_PLUGIN, "Register", **fields)

    def _stay_registered(self):
        is_registered = False
        while not self._stopping.wait(0.05):
            if not (self._servers and self.socket.exists()):
                super().stop()
                self._serve(self.socket, DEVICE_PLUGIN)
                is_registered = False
            if not is_registered:
                with suppress(grpc.RpcError, OSError):
                    self.register()
                    is_registered = True

    def set_health(self, device_id, health):
        self.health[device_id] = health
        for stream in self._streams:
            stream.put(True)

    def GetDevicePluginOptions(self, _request):
        return self.options

    def ListAndWatch(self, context):
        self._streams.append(changes := queue.SimpleQueue())
        changes.put(context.add_callback(partial(changes.put, False)))
        while changes.get():
            devices = [{"id": device_id, "health": health} for device_id, health in self.health.items()]
            devices[-1]["topology"] = {"nodes": [{"id": 0}, {"id": 1}]}
            yield {"devices": devices}

    def GetPreferredAllocation(self, request):
        (wanted,) = request.container_requests
        ranked = dict.fromkeys([*wanted.must_include_device_ids, *sorted(wanted.available_device_ids, reverse=True)])
        return {"container_responses": [{"device_ids": list(ranked)[: wanted.allocation_size]}]}

    def Allocate(self, request):
        ids = sorted(request.container_requests[0].device_ids)
        response = {
            "envs": {self.kind.upper(): ",".join(ids), "OVERRIDDEN": "by the plugin"},
            "devices": [
                {"host_path": "/dev/zero", "container_path": f"/dev/{name}", "permissions": "rw"} for name in ids
            ],
            "annotations": {self.name: ",".join(ids)},
            "cdi_devices": [{"name": f"{self.name}={name}"} for name in ids],
        }
        if self.shared:
            response["mounts"] = [{"host_path": str(self.shared), "container_path": "/shared", "read_only": True}]
        return {"container_responses": [response]}


class TestDraDriver(_Plugin):
    """Prepares the devices that `allocations` has for a claim's name, as pairs of request and device.

    `errors` are the messages with which claims fail, by name. `instance` distinguishes the sockets during an upgrade.
    """

    __test__ = False

    def __init__(self, name, kubelet_dir, version="v1", *, instance="", seen_as=None):
        super().__init__(name, kubelet_dir, seen_as)
        self.optional_methods = {}
        self.allocations, self.errors, self._version, self._instance = {}, {}, f"{version}.DRAPlugin", instance
        self._socket = Path("plugins", name, f"dra{instance}.sock")
        endpoint = str(self._seen_as / self._socket)
        self.info = {"type": "DRAPlugin", "name": name, "endpoint": endpoint, "supported_versions": [self._version]}

    def start(self):
        self._serve(self.root / self._socket, {**methods_of(self._version), **self.optional_methods})
        self._serve(self.root / "plugins_registry" / f"{self.name}{self._instance}-reg.sock", REGISTRATION)
        return self

    def NodePrepareResources(self, request):
        results = {}
        for claim in request.claims:
            devices = [
                {
                    "request_names": [request_name],
                    "pool_name": "pool",
                    "device_name": device,
                    "cdi_device_ids": [f"{self.name}/device={device}"],
                }
                for request_name, device in self.allocations.get(claim.name, ())
            ]
            results[claim.uid] = {"devices": devices, "error": self.errors.get(claim.name, "")}
        return {"claims": results}

    def NodeUnprepareResources(self, request):
        return {"claims": {claim.uid: {"error": self.errors.get(claim.name, "")} for claim in request.claims}}
