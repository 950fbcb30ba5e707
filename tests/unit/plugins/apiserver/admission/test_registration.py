"""The built-in admission plugins keep their names and their order."""

import pytest

from windlass.config import PluginsConfig
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager

ADD_ONS = [
    "VolumeTaskRestriction",
    "VolumeBackupAdmission",
    "VolumeMove",
    "ComposeImageVolumes",
    "ComposeVolumeNames",
    "WindlassClaimStatusAuthorization",
    "DeviceShares",
]
DEFAULT_ORDER = [
    "NamespaceLifecycle", "NodeRestriction", "TaintNodesByCondition", "ServiceAccount", "Priority", "RuntimeClass",
    "DefaultTolerationSeconds",
    "CertificateSubjectRestriction", "NodeDeclaredFeatureValidator",
    "LimitRanger", "DefaultStorageClass", "PersistentVolumeClaimResize",
    "StorageObjectInUseProtection", "WindlassDefaultIngressClass", "ResourceClaimAdminAccess",
    "windlass-policy-dns", "windlass-egress-limit", "windlass-topology-labels", "PodResizeValidator",
    *ADD_ONS, "MutatingAdmissionPolicy", "ValidatingAdmissionPolicy",
    "WindlassImageArchitectures", "NodeEncryption", "PodSecurity",
]  # fmt: skip
LAST = [
    "QueueAdmission", "WindlassMembers", "RunOutput", "WindlassPatternNamespaces", "WindlassPatternGuards",
    "MutatingAdmissionWebhook", "ValidatingAdmissionWebhook",
]  # fmt: skip


@pytest.mark.parametrize(
    ("blocked", "expected"),
    [
        ((), DEFAULT_ORDER),
        (("windlass-pod-security",), DEFAULT_ORDER[:-1]),
        (("windlass-admission",), [*ADD_ONS, "WindlassImageArchitectures", "NodeEncryption", "PodSecurity"]),
    ],
)
def test_order_and_blocking(blocked, expected):
    manager = PluginManager(PluginsConfig(blocked=blocked))
    manager.load()
    assert list(manager.build_all(hookspecs.register_admission_plugins, {})) == [*expected, *LAST]
