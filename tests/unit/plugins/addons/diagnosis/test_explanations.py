"""The pure parts of checks, with messages and conditions that a simulated cluster does not produce."""

from types import SimpleNamespace

import pytest

from windlass_diagnosis.checks import exits, images, nodes, services
from windlass_diagnosis.checks.backends import closed_port
from windlass_diagnosis.containers import Container
from windlass_diagnosis.reader import Socket

AN_HOUR_LATER = SimpleNamespace(age=lambda _obj: 3600, seconds_since=lambda _time: 3600)


def container(state, secrets=(), **spec):
    pod_spec = {"imagePullSecrets": [{"name": name} for name in secrets], "containers": [{"name": "main"}]}
    pod = {"kind": "Pod", "metadata": {"name": "web", "namespace": "shop"}, "spec": pod_spec, "status": {}}
    return Container(pod, {"name": "main", "image": "denied/app:1", **spec}, {"state": state}, is_init=False)


def pulling(message, **options):
    return container({"waiting": {"reason": "ErrImagePull", "message": message}}, **options)


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        ("manifest for denied/app:1 not found: manifest unknown", "ImageNotFound"),
        ("pull access denied for app, repository does not exist or may require 'docker login'", "ImagePullDenied"),
        ('Head "https://registry.example.org/v2/app/manifests/1": no basic auth credentials', "ImagePullDenied"),
        ("toomanyrequests: Rate exceeded", "ImagePullRateLimited"),
        ("registry.example.org responded 429 Too Many Requests; mirror a: not found", "ImagePullRateLimited"),
        ("unauthorized: authentication required", "ImagePullDenied"),
        ("no route to host; the node's copy was pulled with a Secret that this pod lacks", "ImagePullDenied"),
        ("dial tcp: lookup registry.example.org: no such host", "ImagePullFailed"),
        ("no matching manifest for linux/arm64 in the manifest list entries", "ImageNotFound"),
        ("the image is not built for this node's platform linux/arm64; it has linux/amd64", "ImageNotFound"),
        ("the archive has no image for this platform (linux/aarch64); it has images for linux/amd64", "ImageNotFound"),
        ("no such host; the image was imported only for linux/amd64, and this node is linux/arm64", "ImageNotFound"),
        ("mkdir /var/lib/images: permission denied", "ImagePullFailed"),
        ("without root, the process runtime cannot pull from registries", "ImageNotFound"),
    ],
)
def test_pull_errors_are_classified(message, reason):
    assert images.explain(pulling(message), []).reason == reason


def test_the_fix_for_a_denied_pull_depends_on_the_pull_secrets():
    assert "name it in `imagePullSecrets`" in images.explain(pulling("unauthorized"), []).fix
    assert "Secret login has a valid login" in images.explain(pulling("unauthorized", secrets=["login"]), []).fix
    assert images.explain(pulling("unauthorized", secrets=["login"]), ["login"]).fix.startswith(
        "Create the Secret login"
    )
    assert "IfNotPresent" in images.explain(pulling("unauthorized", imagePullPolicy="Always"), []).fix


def test_exit_codes_are_translated():
    assert exits.classify(container({"terminated": {"exitCode": 127}})).cause.endswith("127 (command not found).")
    killed = exits.classify(container({"terminated": {"exitCode": 137}}, resources={"limits": {"memory": "64Mi"}}))
    assert killed.cause.endswith("137 (SIGKILL).")
    assert "memory limit of 64Mi" in killed.fix
    assert "its node ran out of memory" in exits.classify(container({"terminated": {"reason": "OOMKilled"}})).cause


@pytest.mark.parametrize(
    ("sockets", "running", "expected"),
    [
        ([Socket("::", 8080)], 20, None),
        ([Socket("127.0.0.1", 8080), Socket("10.244.0.5", 8080)], 20, None),
        ([Socket("::1", 8080)], 20, ("ListensOnLocalhost", "error")),
        ([Socket("0.0.0.0", 3000)], 20, ("TargetPortClosed", "error")),
        ([], 20, ("TargetPortClosed", "note")),
        ([], 200, ("TargetPortClosed", "error")),
    ],
)
def test_a_target_port_is_compared_with_the_sockets(sockets, running, expected):
    problem = closed_port({"port": 80}, 8080, container({}).pod, sockets, running)
    assert (problem and (problem.reason, problem.severity)) == expected


@pytest.mark.parametrize(
    ("conditions", "expected"),
    [
        ({"Ready": "True", "DiskPressure": "False"}, []),
        ({"Ready": "Unknown", "DiskPressure": "True"}, [("NodeNotReady", "error")]),
        ({}, [("NodeNotReady", "error")]),
        ({"Ready": "True", "MemoryPressure": "True"}, [("MemoryPressure", "error")]),
        ({"Ready": "True", "NetworkDegraded": "True"}, [("NetworkDegraded", "warning")]),
    ],
)
def test_a_node_has_a_problem_for_each_bad_condition(conditions, expected):
    node = {
        "metadata": {"name": "node1"},
        "status": {"conditions": [{"type": kind, "status": status} for kind, status in conditions.items()]},
    }
    assert [(one.reason, one.severity) for one in nodes.examine(node, AN_HOUR_LATER)] == expected


def test_a_denied_pushed_image_needs_a_push_and_no_secret():
    problem = images.explain(pulling('access denied: "4a1f" is an image of windlass.internal'), [])
    assert "windlass images push" in problem.fix


def test_the_fix_for_a_pinned_image_says_that_imports_have_no_digest():
    pinned = pulling("dial tcp: no such host", image=f"example.org/app@sha256:{'0' * 64}")
    assert "An imported image has no digest" in images.explain(pinned, []).fix
    assert "digest" not in images.explain(pulling("dial tcp: no such host"), []).fix


def test_a_service_without_a_pool_is_not_told_to_free_a_port():
    event = {"reason": "SyncLoadBalancerFailed", "message": "no address pool is configured", "metadata": {}}
    assert "MetalLB" in services._without_address([event]).fix
    assert "Free the port" in services._without_address([{**event, "message": "port 80 is taken"}]).fix
