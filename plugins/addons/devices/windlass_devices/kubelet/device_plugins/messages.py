"""The messages of the kubelet's device plugin API, v1beta1."""

# ruff: noqa: D101 - the specification describes the messages
# mypy: disable-error-code="misc"

import proto

from windlass_devices.kubelet.fields import by_name, flag, repeated, text
from windlass_hostlib.kubelet import Methods

__protobuf__ = proto.module(package="windlass.deviceplugin")


class Empty(proto.Message):
    pass


class Options(proto.Message):
    pre_start_required = flag(1)
    get_preferred_allocation_available = flag(2)


class RegisterRequest(proto.Message):
    version = text(1)
    endpoint = text(2)
    resource_name = text(3)


class NumaNode(proto.Message):
    id = proto.Field(proto.INT64, number=1)


class Topology(proto.Message):
    nodes = repeated(NumaNode, 1)


class Device(proto.Message):
    id = text(1)
    health = text(2)
    topology = proto.Field(Topology, number=3)


class ListAndWatchResponse(proto.Message):
    devices = repeated(Device, 1)


class DeviceIds(proto.Message):
    device_ids = repeated(proto.STRING, 1)


class ContainerPreferenceRequest(proto.Message):
    available_device_ids = repeated(proto.STRING, 1)
    must_include_device_ids = repeated(proto.STRING, 2)
    allocation_size = proto.Field(proto.INT32, number=3)


class PreferenceRequest(proto.Message):
    container_requests = repeated(ContainerPreferenceRequest, 1)


class PreferenceResponse(proto.Message):
    container_responses = repeated(DeviceIds, 1)


class AllocateRequest(proto.Message):
    container_requests = repeated(DeviceIds, 1)


class Mount(proto.Message):
    container_path = text(1)
    host_path = text(2)
    read_only = flag(3)


class DeviceSpec(proto.Message):
    container_path = text(1)
    host_path = text(2)
    permissions = text(3)


class CdiDevice(proto.Message):
    name = text(1)


class ContainerAllocateResponse(proto.Message):
    envs = by_name(proto.STRING, 1)
    mounts = repeated(Mount, 2)
    devices = repeated(DeviceSpec, 3)
    annotations = by_name(proto.STRING, 4)
    cdi_devices = repeated(CdiDevice, 5)


class AllocateResponse(proto.Message):
    container_responses = repeated(ContainerAllocateResponse, 1)


REGISTRATION = "v1beta1.Registration"
DEVICE_PLUGIN = "v1beta1.DevicePlugin"
METHODS: Methods = {
    "Register": (REGISTRATION, RegisterRequest, Empty),
    "GetDevicePluginOptions": (DEVICE_PLUGIN, Empty, Options),
    "ListAndWatch": (DEVICE_PLUGIN, Empty, ListAndWatchResponse),
    "GetPreferredAllocation": (DEVICE_PLUGIN, PreferenceRequest, PreferenceResponse),
    "Allocate": (DEVICE_PLUGIN, AllocateRequest, AllocateResponse),
    "PreStartContainer": (DEVICE_PLUGIN, DeviceIds, Empty),
}
