"""Services that share a pod, and what a service gets from its node."""

import json

import pytest

from tests.support.compose import model_of, of_kind, translated
from windlass_compose.markers import DEPENDS_ON, REPLACES, services_of
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.inputs import Deployed, Facts

GUEST = {"network_mode": "service:vpn"}
CHECK = {"test": ["CMD", "check"]}


def project(**services):
    services = {name: {"image": f"{name}:1", **keys} for name, keys in ({"vpn": {}} | services).items()}
    return {"services": services, "volumes": {"one": {}, "two": {}}, "networks": {"other": {}}}


def pod_of(**services):
    """Return the annotations, without their prefix, and the spec of the pods of `vpn`."""
    template = of_kind(translated(project(**services)), "Deployment")["vpn"]["spec"]["template"]
    annotations = template["metadata"]["annotations"]
    return {key.removeprefix("windlass.dev/"): value for key, value in annotations.items()}, template["spec"]


def needs(**conditions):
    return {"depends_on": {name: {"condition": f"service_{condition}"} for name, condition in conditions.items()}}


@pytest.mark.parametrize("mode", ["service:vpn", "service:first", "container:shop-vpn-1", "container:my_first"])
def test_guests_have_only_their_hosts_workload_and_names(mode):
    translation = translated(project(first=GUEST | {"container_name": "my_first"}, second={"network_mode": mode}))
    (deployment,) = of_kind(translation, "Deployment").values()
    assert services_of(deployment) == services_of(deployment["spec"]["template"]) == ["vpn", "first", "second"]
    assert deployment["spec"]["strategy"] == {"type": "Recreate"}
    assert of_kind(translation, "Service").keys() == {"vpn", "vpn--address"}
    assert "second=" in deployment["spec"]["template"]["metadata"]["annotations"]["windlass.dev/start-after"]


def test_each_container_keeps_its_settings():
    annotations, pod = pod_of(
        vpn={
            "volumes": ["one:/one"],
            "tmpfs": ["/run"],
            "stop_signal": "SIGINT",
            "init": True,
            "cap_add": ["NET_ADMIN"],
        },
        app=GUEST | {"volumes": ["two:/two", "one:/same"], "tmpfs": ["/run"], "user": "app", "stop_grace_period": "1m"},
    )
    sources = {volume["name"]: volume.get("persistentVolumeClaim", {}).get("claimName") for volume in pod["volumes"]}
    mounts = [{mount["mountPath"]: mount["name"] for mount in found["volumeMounts"]} for found in pod["containers"]]
    assert [sources[name] for name in (mounts[0]["/one"], mounts[1]["/two"], mounts[1]["/same"])] == [
        "one",
        "two",
        "one",
    ]
    assert mounts[0]["/run"] != mounts[1]["/run"]
    assert sorted(sources[name] for name in annotations["fill-volumes"].split()) == ["one", "two"]
    assert (annotations["users"], annotations["stop-signal"]) == ("vpn=* app=app", "vpn=SIGINT")
    assert ["capabilities" in found["securityContext"] for found in pod["containers"]] == [True, False]
    assert pod["terminationGracePeriodSeconds"] >= 60
    assert "shareProcessNamespace" not in pod


def test_the_constraints_of_all_members_apply():
    def on(constraint):
        return {"deploy": {"placement": {"constraints": [constraint]}}}

    _, pod = pod_of(vpn=on("node.labels.a == 1"), app=GUEST | on("node.labels.b == 2") | {"volumes": ["one:/one"]})
    nodes, apart = (next(iter(pod["affinity"][kind].values())) for kind in ("nodeAffinity", "podAntiAffinity"))
    assert [[found["key"] for found in term["matchExpressions"]] for term in nodes["nodeSelectorTerms"]] == [["a", "b"]]
    assert {term["labelSelector"]["matchLabels"]["compose.windlass.dev/service"] for term in apart} == {"vpn", "app"}


def test_dependencies_hold_within_the_pod_and_around_it():
    translation = translated(
        project(
            vpn={"healthcheck": CHECK},
            db={"healthcheck": CHECK},
            seed=GUEST | needs(db="started"),
            app=GUEST | needs(vpn="healthy", seed="completed_successfully", db="healthy"),
            web=needs(app="started", vpn="healthy"),
            late=GUEST | needs(web="started"),
        )
    )
    deployments = of_kind(translation, "Deployment")

    def waits(name):
        entries = json.loads(deployments[name]["metadata"]["annotations"][DEPENDS_ON])
        return sorted((entry["name"], entry.get("container"), entry["condition"]) for entry in entries)

    order = deployments["vpn"]["spec"]["template"]["metadata"]["annotations"]["windlass.dev/start-after"]
    assert set(order.split()) == {"seed=vpn:started", "app=vpn:ready", "app=seed:completed", "late=vpn:started"}
    assert waits("vpn") == [("db", None, "service_healthy")]
    assert waits("web") == [("vpn", "app", "service_started"), ("vpn", "vpn", "service_healthy")]
    assert "services.late.depends_on: it does not wait for web, which waits for the pod of vpn" in translation.warnings


def test_a_guests_host_name_leads_to_the_shared_pod():
    translation = translated(project(app=GUEST | {"x-windlass": {"host": "a.example.com", "port": 81}}))
    labels = of_kind(translation, "Deployment")["vpn"]["spec"]["template"]["metadata"]["labels"]
    policy = of_kind(translation, "NetworkPolicy")["app"]["spec"]
    assert of_kind(translation, "Service")["app--http"]["spec"]["selector"].items() <= labels.items()
    assert policy["podSelector"]["matchLabels"].items() <= labels.items()
    assert policy["policyTypes"] == ["Ingress"]
    assert policy["ingress"] == [{"ports": [{"port": 81, "protocol": "TCP"}]}]


def test_a_service_that_shares_processes_keeps_its_name():
    translation = translated(project(debug={"pid": "service:vpn"}))
    template = of_kind(translation, "Deployment")["vpn"]["spec"]["template"]
    assert template["spec"]["shareProcessNamespace"]
    assert (
        of_kind(translation, "Service")["debug"]["spec"]["selector"].items() <= template["metadata"]["labels"].items()
    )


def test_a_guest_without_replicas_has_no_network():
    translation = translated(project(app=GUEST | {"scale": 0}))
    assert services_of(of_kind(translation, "Deployment")["vpn"]) == ["vpn"]
    assert of_kind(translation, "NetworkPolicy")["app"]["spec"]["policyTypes"] == ["Ingress", "Egress"]


def test_a_guests_earlier_workload_is_replaced():
    earlier = of_kind(translated(project(app={})), "Deployment")
    for name, deployment in earlier.items():
        deployment["metadata"]["uid"] = f"uid-of-{name}"
    translation = translate(model_of(project(app=GUEST)), facts=Facts(Deployed(list(earlier.values()))))
    assert of_kind(translation, "Deployment")["vpn"]["metadata"]["annotations"][REPLACES] == "1 uid-of-app"


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"network_mode": "container:gluetun"}, "network_mode: gluetun is not in this project; move"),
        ({"network_mode": "container:shop-app-1"}, "depends_on: remove one step of the cycle"),
        ({"network_mode": "proxy"}, "network_mode: to join the network proxy"),
        (GUEST | {"ports": ["80:80"]}, "ports: as in Docker, .* move it to the service vpn"),
        (GUEST | {"scale": 2}, "deploy.replicas: it runs in the pods of vpn"),
        (GUEST | {"pid": "host"}, "pid: it runs in the pod of vpn"),
        (GUEST | {"pid": "service:db"}, "network_mode: .* vpn or db"),
        (GUEST | {"pre_start": [{"command": ["a"]}]}, "pre_start: it would run before vpn"),
        (GUEST | {"sysctls": {"net.core.somaxconn": 2}}, "sysctls: they are shared with vpn"),
        ({"ipc": "service:vpn", "networks": ["other"]}, "ipc: .* the same `networks`"),
        ({"sysctls": {"vm.overcommit_memory": 1}}, "sysctls: .* set it on the node"),
        ({"network_mode": "host", "sysctls": {"net.ipv4.ip_forward": 1}}, "sysctls: .* set it on the node"),
        ({"devices": [{"source": "/dev/a", "target": "/dev/b c"}]}, "devices: give /dev/a an absolute target"),
    ],
)
def test_a_rejection_names_the_key(keys, message):
    with pytest.raises(TranslationError, match=f"services.app.{message}"):
        translated(project(vpn={"sysctls": {"net.core.somaxconn": 1}}, db={}, app=keys))


def test_the_node_supplies_its_address_devices_and_sysctls():
    keys = {
        "extra_hosts": ["host.docker.internal:host-gateway"],
        "devices": ["/dev/net/tun", "/dev/dri/:/dev/gpu/:r"],
        "sysctls": {"net.ipv4.conf.all.src_valid_mark": 1},
    }
    annotations, pod = pod_of(vpn=keys)
    assert annotations["node-names"] == "host.docker.internal"
    assert annotations["host-devices"] == "vpn=/dev/net/tun:rwm vpn=/dev/gpu:r"
    assert (annotations["namespaced-sysctls"], annotations["dns-address"]) == ("true", "127.0.0.11")
    # Pod Security reads the spec.
    assert pod["securityContext"]["sysctls"] == [{"name": "net.ipv4.conf.all.src_valid_mark", "value": "1"}]
    assert [volume["hostPath"]["path"] for volume in pod["volumes"] if "hostPath" in volume] == [
        "/dev/net/tun",
        "/dev/dri/",
    ]
