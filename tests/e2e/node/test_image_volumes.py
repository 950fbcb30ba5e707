"""Image volumes, variables from files and `hostnameOverride` in real containers."""

import pytest

pytestmark = [pytest.mark.long, pytest.mark.every_runtime]
SCRIPT = """
/whole/bin/busybox echo runs
/part/busybox echo part
touch /whole/new 2>/dev/null || echo read-only
echo $GREETING
hostname
"""


def test_a_pod_gets_an_image_as_a_volume_a_variable_from_a_file_and_its_host_name(cluster, pods, shell):
    writer = shell("writer", "echo \"A='hello'\" >/env/file", volumeMounts=[{"name": "env", "mountPath": "/env"}])
    mounts = [{"name": "tools", "mountPath": "/whole"}, {"name": "tools", "mountPath": "/part", "subPath": "bin"}]
    greeting = {"name": "GREETING", "valueFrom": {"fileKeyRef": {"volumeName": "env", "path": "file", "key": "A"}}}
    main = shell("main", SCRIPT, volumeMounts=mounts, env=[greeting])
    volumes = [{"name": "env", "emptyDir": {}}, {"name": "tools", "image": {"reference": main["image"]}}]
    pods.create(
        "reader", main, initContainers=[writer], volumes=volumes, hostnameOverride="a.example", restartPolicy="Never"
    )
    pods.until_phase("reader", "Succeeded")
    assert pods.logs("reader").split() == ["runs", "part", "read-only", "hello", "a.example"]
    (copies,) = cluster.data_dir.glob("*/*/image-volumes")
    pods.until(lambda: not any(copies.iterdir()))
