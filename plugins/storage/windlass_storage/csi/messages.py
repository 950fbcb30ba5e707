"""The messages of CSI's node service, with the fields that are used."""

# ruff: noqa: D101 - the specification describes the messages
# mypy: disable-error-code="misc"

from typing import Any

import proto

__protobuf__ = proto.module(package="windlass.csi")


def _text(number: int) -> proto.Field:
    return proto.Field(proto.STRING, number=number)


def _texts(number: int) -> proto.MapField:
    return proto.MapField(proto.STRING, proto.STRING, number=number)


def _integer(number: int) -> proto.Field:
    """Declare an integer or an enum, which have the same encoding."""
    return proto.Field(proto.INT64, number=number)


class Empty(proto.Message):
    pass


class Topology(proto.Message):
    segments = _texts(1)


class NodeGetInfoResponse(proto.Message):
    node_id = _text(1)
    max_volumes_per_node = _integer(2)
    accessible_topology = proto.Field(Topology, number=3)


class Rpc(proto.Message):
    type = _integer(1)


class NodeServiceCapability(proto.Message):
    rpc = proto.Field(Rpc, number=1)


class NodeGetCapabilitiesResponse(proto.Message):
    capabilities = proto.RepeatedField(NodeServiceCapability, number=1)


class MountVolume(proto.Message):
    fs_type = _text(1)
    mount_flags = proto.RepeatedField(proto.STRING, number=2)
    volume_mount_group = _text(3)


class AccessMode(proto.Message):
    mode = _integer(1)


class VolumeCapability(proto.Message):
    block = proto.Field(Empty, number=1, oneof="access_type")
    mount = proto.Field(MountVolume, number=2, oneof="access_type")
    access_mode = proto.Field(AccessMode, number=3)


class NodeStageVolumeRequest(proto.Message):
    volume_id = _text(1)
    publish_context = _texts(2)
    staging_target_path = _text(3)
    volume_capability = proto.Field(VolumeCapability, number=4)
    secrets = _texts(5)
    volume_context = _texts(6)


class NodeUnstageVolumeRequest(proto.Message):
    volume_id = _text(1)
    staging_target_path = _text(2)


class NodePublishVolumeRequest(proto.Message):
    volume_id = _text(1)
    publish_context = _texts(2)
    staging_target_path = _text(3)
    target_path = _text(4)
    volume_capability = proto.Field(VolumeCapability, number=5)
    readonly = proto.Field(proto.BOOL, number=6)
    secrets = _texts(7)
    volume_context = _texts(8)


class NodeUnpublishVolumeRequest(proto.Message):
    volume_id = _text(1)
    target_path = _text(2)


class NodeGetVolumeStatsRequest(proto.Message):
    volume_id = _text(1)
    volume_path = _text(2)


class VolumeUsage(proto.Message):
    available = _integer(1)
    total = _integer(2)
    used = _integer(3)
    unit = _integer(4)


class NodeGetVolumeStatsResponse(proto.Message):
    usage = proto.RepeatedField(VolumeUsage, number=1)


class CapacityRange(proto.Message):
    required_bytes = _integer(1)


class NodeExpandVolumeRequest(proto.Message):
    volume_id = _text(1)
    volume_path = _text(2)
    capacity_range = proto.Field(CapacityRange, number=3)
    staging_target_path = _text(4)
    volume_capability = proto.Field(VolumeCapability, number=5)
    secrets = _texts(6)


NODE = "csi.v1.Node"
METHODS: dict[str, tuple[str, Any, Any]] = {
    "NodeGetInfo": (NODE, Empty, NodeGetInfoResponse),
    "NodeGetCapabilities": (NODE, Empty, NodeGetCapabilitiesResponse),
    "NodeStageVolume": (NODE, NodeStageVolumeRequest, Empty),
    "NodeUnstageVolume": (NODE, NodeUnstageVolumeRequest, Empty),
    "NodePublishVolume": (NODE, NodePublishVolumeRequest, Empty),
    "NodeUnpublishVolume": (NODE, NodeUnpublishVolumeRequest, Empty),
    "NodeGetVolumeStats": (NODE, NodeGetVolumeStatsRequest, NodeGetVolumeStatsResponse),
    "NodeExpandVolume": (NODE, NodeExpandVolumeRequest, Empty),
}
"""The service, request and response of each method."""
