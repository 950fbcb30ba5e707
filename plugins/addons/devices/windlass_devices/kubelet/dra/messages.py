"""The messages of the kubelet's DRA API. They are the same in v1 and v1beta1."""

# ruff: noqa: D101 - the specification describes the messages
# mypy: disable-error-code="misc"

import proto

from windlass_devices.kubelet.fields import by_name, repeated, text
from windlass_hostlib.kubelet import Methods

__protobuf__ = proto.module(package="windlass.dra")


class Claim(proto.Message):
    namespace = text(1)
    uid = text(2)
    name = text(3)


class Request(proto.Message):
    claims = repeated(Claim, 1)


class Device(proto.Message):
    request_names = repeated(proto.STRING, 1)
    pool_name = text(2)
    device_name = text(3)
    cdi_device_ids = repeated(proto.STRING, 4)


class Prepared(proto.Message):
    devices = repeated(Device, 1)
    error = text(2)


class PrepareResponse(proto.Message):
    claims = by_name(Prepared, 1)


class Unprepared(proto.Message):
    error = text(1)


class UnprepareResponse(proto.Message):
    claims = by_name(Unprepared, 1)


def methods_of(version: str) -> Methods:
    """Return the methods of a service that a driver supports, such as `v1.DRAPlugin`."""
    service = f"k8s.io.kubelet.pkg.apis.dra.{version}"
    return {
        "NodePrepareResources": (service, Request, PrepareResponse),
        "NodeUnprepareResources": (service, Request, UnprepareResponse),
    }


class DeviceIdentifier(proto.Message):
    pool_name = text(1)
    device_name = text(2)


class DeviceHealth(proto.Message):
    device = proto.Field(DeviceIdentifier, number=1)
    health = proto.Field(proto.INT32, number=2)
    health_check_timeout_seconds = proto.Field(proto.INT64, number=4)
    message = text(5)


class HealthRequest(proto.Message):
    pass


class HealthResponse(proto.Message):
    devices = repeated(DeviceHealth, 1)


HEALTH_METHODS: Methods = {"NodeWatchResources": ("v1alpha1.DRAResourceHealth", HealthRequest, HealthResponse)}
