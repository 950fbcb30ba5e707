"""The built-in admission plugins keep their names, their order and their former import name."""

import pytest
import windlass.admission.plugin

import windlass_admission.plugin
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
LAST = ["QueueAdmission", "WindlassMembers", "RunOutput", "MutatingAdmissionWebhook", "ValidatingAdmissionWebhook"]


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


def test_the_former_import_name_works():
    assert windlass.admission.plugin.register_admission_plugins is windlass_admission.plugin.register_admission_plugins
