"""The messages of the kubelet's plugin registration."""

# ruff: noqa: D101 - the specification describes the messages
# mypy: disable-error-code="misc"

import proto

from windlass_hostlib.kubelet.calls import Methods

__protobuf__ = proto.module(package="windlass.registration")


class Empty(proto.Message):
    pass


class PluginInfo(proto.Message):
    type = proto.Field(proto.STRING, number=1)
    name = proto.Field(proto.STRING, number=2)
    endpoint = proto.Field(proto.STRING, number=3)
    supported_versions = proto.RepeatedField(proto.STRING, number=4)


class RegistrationStatus(proto.Message):
    plugin_registered = proto.Field(proto.BOOL, number=1)
    error = proto.Field(proto.STRING, number=2)


REGISTRATION = "pluginregistration.Registration"
METHODS: Methods = {
    "GetInfo": (REGISTRATION, Empty, PluginInfo),
    "NotifyRegistrationStatus": (REGISTRATION, RegistrationStatus, Empty),
}
