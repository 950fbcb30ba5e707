"""What drivers share with programs that are written for the kubelet, which has only one of each.

`KubeletDirectory` is `/var/lib/kubelet`, and `watcher_of` finds the plugins that register in it. `call` and `follow`
send them requests, and `KubeletSocket` serves theirs. gRPC and protobuf are imported only once there is such a program.
The submodules are private.
"""

from windlass_hostlib.kubelet.calls import UNREACHABLE, Methods, RpcError, call, follow
from windlass_hostlib.kubelet.directory import PLUGINS, REGISTRY, KubeletDirectory, User, is_driver_pod
from windlass_hostlib.kubelet.sockets import DEVICE_PLUGINS, POD_RESOURCES, Handlers, KubeletSocket
from windlass_hostlib.kubelet.watcher import Plugin, watcher_of

__all__ = [
    "DEVICE_PLUGINS",
    "PLUGINS",
    "POD_RESOURCES",
    "REGISTRY",
    "UNREACHABLE",
    "Handlers",
    "KubeletDirectory",
    "KubeletSocket",
    "Methods",
    "Plugin",
    "RpcError",
    "User",
    "call",
    "follow",
    "is_driver_pod",
    "watcher_of",
]
