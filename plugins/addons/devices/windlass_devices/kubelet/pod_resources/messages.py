"""The messages of the kubelet's pod resources API, v1. Without a CPU or memory manager, their fields stay empty."""

# ruff: noqa: D101 - the specification describes the messages
# mypy: disable-error-code="misc"

import proto

from windlass_devices.kubelet.fields import repeated, text
from windlass_hostlib.kubelet import Methods

__protobuf__ = proto.module(package="windlass.podresources")


class Empty(proto.Message):
    pass


class NumaNode(proto.Message):
    id = proto.Field(proto.INT64, number=1)


class Topology(proto.Message):
    nodes = repeated(NumaNode, 1)


class ContainerDevices(proto.Message):
    resource_name = text(1)
    device_ids = repeated(proto.STRING, 2)
    topology = proto.Field(Topology, number=3)


class CdiDevice(proto.Message):
    name = text(1)


class ClaimResource(proto.Message):
    cdi_devices = repeated(CdiDevice, 1)
    driver_name = text(2)
    pool_name = text(3)
    device_name = text(4)


class DynamicResource(proto.Message):
    claim_name = text(2)
    claim_namespace = text(3)
    claim_resources = repeated(ClaimResource, 4)


class ContainerResources(proto.Message):
    name = text(1)
    devices = repeated(ContainerDevices, 2)
    dynamic_resources = repeated(DynamicResource, 5)


class PodResources(proto.Message):
    name = text(1)
    namespace = text(2)
    containers = repeated(ContainerResources, 3)


class ListResponse(proto.Message):
    pod_resources = repeated(PodResources, 1)


class AllocatableResponse(proto.Message):
    devices = repeated(ContainerDevices, 1)


class GetRequest(proto.Message):
    pod_name = text(1)
    pod_namespace = text(2)


class GetResponse(proto.Message):
    pod_resources = proto.Field(PodResources, number=1)


LISTER = "v1.PodResourcesLister"
METHODS: Methods = {
    "List": (LISTER, Empty, ListResponse),
    "GetAllocatableResources": (LISTER, Empty, AllocatableResponse),
    "Get": (LISTER, GetRequest, GetResponse),
}
