"""The Pod Security Standards, control by control, in the words that users of Kubernetes know."""

import pytest

from windlass_admission.pod_security.levels import LEVELS
from windlass_admission.pod_security.standards import RULES, violations

SAFE = {
    "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
    "containers": [
        {"name": "main", "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}}
    ],
}
PLAIN = {"containers": [{"name": "main"}]}


def pod(**spec):
    return {"containers": [{"name": "main"}], **spec}


def container(**fields):
    return pod(containers=[{"name": "main", **fields}])


def secured(**context):
    return container(securityContext=context)


BASELINE = [
    (
        container(image="host:latest"),
        """host image (container "main" must not use the node's file system as an image)""",
    ),
    (pod(hostNetwork=True, hostPID=True), "host namespaces (hostNetwork=true, hostPID=true)"),
    (
        container(readinessProbe={"tcpSocket": {"host": "b"}}, lifecycle={"preStop": {"httpGet": {"host": "a"}}}),
        'probe or lifecycle host (container "main" uses probe or lifecycle hosts "a", "b")',
    ),
    (pod(hostIPC=True), "host namespaces (hostIPC=true)"),
    (
        secured(privileged=True),
        'privileged (container "main" must not set securityContext.privileged=true)',
    ),
    (
        secured(capabilities={"add": ["SYS_ADMIN", "CHOWN", "NET_ADMIN"]}),
        (
            'non-default capabilities (container "main" must not include "NET_ADMIN", "SYS_ADMIN" in '
            "securityContext.capabilities.add)"
        ),
    ),
    (pod(volumes=[{"name": "sock", "hostPath": {"path": "/run/docker.sock"}}]), 'hostPath volumes (volume "sock")'),
    (
        container(ports=[{"containerPort": 80, "hostPort": 80}, {"containerPort": 90, "hostPort": 8080}]),
        'hostPort (container "main" uses hostPorts 80, 8080)',
    ),
    (
        secured(appArmorProfile={"type": "Unconfined"}),
        'forbidden AppArmor profile (container "main" must not set AppArmor profile type to "Unconfined")',
    ),
    (
        secured(seLinuxOptions={"type": "spc_t", "user": "root"}),
        'seLinuxOptions (container "main" set forbidden securityContext.seLinuxOptions: type "spc_t"; user may not be set)',
    ),
    (
        secured(procMount="Unmasked"),
        'procMount (container "main" must not set securityContext.procMount to "Unmasked")',
    ),
    (
        pod(securityContext={"seccompProfile": {"type": "Unconfined"}}),
        'seccompProfile (pod must not set securityContext.seccompProfile.type to "Unconfined")',
    ),
    (pod(securityContext={"sysctls": [{"name": "kernel.msgmax", "value": "1"}]}), "forbidden sysctls (kernel.msgmax)"),
    (
        pod(securityContext={"windowsOptions": {"hostProcess": True}}),
        "hostProcess (pod must not set securityContext.windowsOptions.hostProcess=true)",
    ),
]
RESTRICTED = [
    (
        {**SAFE, "volumes": [{"name": "a", "nfs": {}}, {"name": "b", "emptyDir": {}}]},
        'restricted volume types (volume "a" uses restricted volume type "nfs")',
    ),
    (
        {**SAFE, "securityContext": {**SAFE["securityContext"], "runAsUser": 0}},
        "runAsUser=0 (pod must not set runAsUser=0)",
    ),
    (
        {**SAFE, "securityContext": {**SAFE["securityContext"], "runAsNonRoot": False}},
        "runAsNonRoot != true (pod must not set securityContext.runAsNonRoot=false)",
    ),
    (
        {**SAFE, "initContainers": [{"name": "a"}, {"name": "b"}]},
        (
            'allowPrivilegeEscalation != false (containers "a", "b" must set '
            "securityContext.allowPrivilegeEscalation=false), unrestricted capabilities "
            '(containers "a", "b" must set securityContext.capabilities.drop=["ALL"])'
        ),
    ),
]


@pytest.mark.parametrize(("spec", "words"), BASELINE, ids=lambda value: value if isinstance(value, str) else "")
def test_baseline_rejects(spec, words):
    assert violations(spec, {}, "baseline") == [words]
    assert violations(spec, {}, "privileged") == []


@pytest.mark.parametrize(("spec", "words"), RESTRICTED, ids=lambda value: value if isinstance(value, str) else "")
def test_restricted_rejects(spec, words):
    assert ", ".join(violations(spec, {}, "restricted")) == words


def test_a_pod_without_settings_is_baseline_and_not_restricted():
    assert violations(PLAIN, {}, "baseline") == []
    assert violations(PLAIN, {}, "restricted") == [
        'allowPrivilegeEscalation != false (container "main" must set securityContext.allowPrivilegeEscalation=false)',
        'unrestricted capabilities (container "main" must set securityContext.capabilities.drop=["ALL"])',
        'runAsNonRoot != true (pod or container "main" must set securityContext.runAsNonRoot=true)',
        (
            'seccompProfile (pod or container "main" must set securityContext.seccompProfile.type to "RuntimeDefault" or '
            '"Localhost")'
        ),
    ]


def test_a_compliant_pod_passes_every_level():
    assert [violations(SAFE, {}, level) for level in LEVELS] == [[], [], []]


def test_container_settings_replace_missing_pod_settings():
    context = {
        **SAFE["containers"][0]["securityContext"],
        "runAsNonRoot": True,
        "seccompProfile": {"type": "Localhost", "localhostProfile": "a.json"},
    }
    assert violations(secured(**context), {}, "restricted") == []


def test_an_annotation_counts_as_the_field_it_became():
    key = "container.apparmor.security.beta.kubernetes.io/main"
    assert violations(PLAIN, {key: "localhost/mine"}, "baseline") == []
    assert violations(PLAIN, {key: "unconfined"}, "baseline") == [
        f'forbidden AppArmor profile (annotation {key}="unconfined")'
    ]


def test_the_stricter_rule_replaces_the_laxer_one():
    spec = {**SAFE, "volumes": [{"name": "host", "hostPath": {"path": "/"}}]}
    assert violations(spec, {}, "restricted") == [
        'restricted volume types (volume "host" uses restricted volume type "hostPath")'
    ]
    assert {rule.replaces for rule in RULES if rule.replaces} <= {rule.name for rule in RULES}


@pytest.mark.parametrize("sort", ["initContainers", "ephemeralContainers"])
def test_every_container_type_is_checked(sort):
    spec = pod(**{sort: [{"name": "side", "securityContext": {"privileged": True}}]})
    assert violations(spec, {}, "baseline") == [
        'privileged (container "side" must not set securityContext.privileged=true)'
    ]


def sysctl(name):
    return pod(securityContext={"sysctls": [{"name": name}]})


@pytest.mark.parametrize(
    ("spec", "level", "allowed_in", "forbidden_in"),
    [
        (container(livenessProbe={"httpGet": {"host": "a"}}), "baseline", 33, 34),
        (sysctl("net.ipv4.ip_local_reserved_ports"), "baseline", 27, 26),
        (sysctl("net.ipv4.tcp_keepalive_time"), "baseline", 29, 28),
        (sysctl("net.ipv4.tcp_rmem"), "baseline", 32, 31),
        (secured(seLinuxOptions={"type": "container_engine_t"}), "baseline", 31, 30),
        (secured(seccompProfile={"type": "Unconfined"}), "baseline", 18, 19),
        (secured(runAsNonRoot=True), "restricted", 7, 8),
        ({**SAFE, "containers": secured(allowPrivilegeEscalation=False)["containers"]}, "restricted", 21, 22),
        ({**SAFE, "securityContext": {**SAFE["securityContext"], "runAsUser": 0}}, "restricted", 22, 23),
    ],
)
def test_a_version_selects_its_own_rules(spec, level, allowed_in, forbidden_in):
    assert violations(spec, {}, level, allowed_in) == []
    assert len(violations(spec, {}, level, forbidden_in)) == 1


def test_a_user_namespace_relaxes_rules_since_1_35():
    context = {"runAsUser": 0, "procMount": "Unmasked"}
    spec = {"hostUsers": False, "containers": [{"name": "a", "securityContext": context}]}

    def broken(level, minor):
        return {text.split()[0] for text in violations(spec, {}, level, minor)}

    assert broken("baseline", 34) == {"procMount"}
    assert broken("baseline", 35) == set()
    assert broken("restricted", 34) - broken("restricted", 35) == {"runAsNonRoot", "runAsUser=0"}
