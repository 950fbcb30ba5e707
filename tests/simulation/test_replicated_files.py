"""`windlass-garage` with the real Garage, installed from its wheel. bench/machine_loss.py has the faults under load."""

import os
from base64 import b64decode

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.support.garage import garage_archive
from tests.support.saved_images import Saved, docker_archive
from tests.support.simulator.clients import expect, get, request, retry
from tests.support.simulator.files.servers import PROGRAMS
from tests.support.simulator.rig import simulated_rig
from windlass.testing.dockerd import busybox_layer

pytestmark = [pytest.mark.root, pytest.mark.loop, pytest.mark.rclone, pytest.mark.busybox, pytest.mark.zookeeper]
PAGE = "manifests/replicated_files.md"
STORE = "/apis/garage.windlass.dev/v1/filestores/cluster"
CONTENT = os.urandom(3 << 20)


@pytest.fixture(scope="module")
def rig(tmp_path_factory):
    """A cluster on which the guide was followed. The tests build on each other."""
    root = tmp_path_factory.mktemp("files")
    with pytest.MonkeyPatch.context() as patch, simulated_rig(root) as rig:
        patch.setenv("PATH", f"{os.environ['PATH']}:{PROGRAMS}")
        rig.start(["garage"], from_wheels=True)
        follow_guide(rig)
        yield rig
        rig.print_state()


def follow_guide(rig):
    root = rig.world.root
    for name, archive, namespace in (
        ("garage", garage_archive(), "kube-system"),
        ("busybox", docker_archive(Saved([busybox_layer()])), "default"),
    ):
        (root / "image.tar").write_bytes(archive)
        rig.operator.windlass("images", "push", root / "image.tar", f"{name}:1", "-n", namespace)
    options = f"-o image=windlass.internal/kube-system/garage:1 -o directory={rig.operator.disk}/garage --timeout 8m"
    replacements = {
        "windlass plugins install --cluster /path/to/clone/plugins/addons/garage": "true",
        "add uploads cluster://": f"add uploads cluster:// {options}",
        "busybox:local": "windlass.internal/default/busybox:1",
    }
    for name in ("example", "bucket"):
        (root / name).mkdir()
    rig.shell(root / "example", replacements).follow_example("manifests/replicated_files.md")
    rig.shell(root / "bucket", {}).follow(PAGE, "Give an application a bucket")


def wait_for_members(rig, **unusual):
    def check():
        found = {member["node"]: member["state"] for member in get(rig.operator, STORE)["status"]["members"]}
        expect(found == {machine.name: "Complete" for machine in rig.machines} | unusual, f"the members are {found}")

    retry(check)


def s3(rig, secret_name, namespace="default"):
    """Return a client and the name of its bucket. Use it in a machine's network."""
    secret = get(rig.operator, f"/api/v1/namespaces/{namespace}/secrets/{secret_name}")
    values = {key: b64decode(value).decode() for key, value in secret["data"].items()}
    client = boto3.client(
        "s3",
        endpoint_url=values["AWS_ENDPOINT_URL"],
        region_name=values["AWS_REGION"],
        aws_access_key_id=values["AWS_ACCESS_KEY_ID"],
        aws_secret_access_key=values["AWS_SECRET_ACCESS_KEY"],
        config=Config(proxies={}),
    )
    return client, values["BUCKET_NAME"]


def read_object(rig):
    client, bucket = s3(rig, "media-bucket")
    with rig.network_of(rig.operator):
        return client.get_object(Bucket=bucket, Key="large")["Body"].read()


def test_a_key_opens_only_its_bucket_and_ends_with_it(rig):
    client, bucket = s3(rig, "media-bucket")
    _, other = s3(rig, "storage-uploads-bucket", "kube-system")
    with rig.network_of(rig.operator):
        client.put_object(Bucket=bucket, Key="large", Body=CONTENT)
        with pytest.raises(ClientError, match="AccessDenied"):
            client.list_objects_v2(Bucket=other)
        with pytest.raises(ClientError, match="AccessDenied"):
            client.create_bucket(Bucket="another")
    rig.operator.windlass("delete", "bucket", "media")
    with rig.network_of(rig.operator), pytest.raises(ClientError, match="AccessDenied"):
        client.list_objects_v2(Bucket=bucket)

    metadata = {"name": "media"}
    rig.apply({"apiVersion": "garage.windlass.dev/v1", "kind": "Bucket", "metadata": metadata, "spec": {"size": "4Mi"}})
    path = "/apis/garage.windlass.dev/v1/namespaces/default/buckets/media"
    retry(lambda: expect(get(rig.operator, path).get("status", {}).get("isReady"), "the bucket is not ready"))
    assert read_object(rig) == CONTENT
    client, _ = s3(rig, "media-bucket")
    with rig.network_of(rig.operator), pytest.raises(ClientError, match="quota"):
        client.put_object(Bucket=bucket, Key="second", Body=CONTENT)


def test_a_volume_is_backed_up_and_moved_out_and_in(rig):
    windlass = rig.operator.windlass
    world = rig.world
    windlass("delete", "pod", "uploader", "--now")
    settings = (f"--password-file={world.password}", "--no-schedule")
    windlass("volumes", "repository", "add", "main", world.repository, *settings)
    assert "succeeded" in windlass("volumes", "backup", "uploads")
    windlass("volumes", "move", "uploads", "--storage-class=standard", f"--to-node={rig.operator.name}")
    windlass("volumes", "move", "uploads", "--storage-class=uploads")
    claim = get(rig.operator, "/api/v1/namespaces/default/persistentvolumeclaims/uploads")
    assert claim["spec"]["storageClassName"] == "uploads"
    container = {
        "name": "main",
        "image": "windlass.internal/default/busybox:1",
        "command": ["sleep", "infinity"],
        "volumeMounts": [{"name": "files", "mountPath": "/uploads"}],
    }
    volumes = [{"name": "files", "persistentVolumeClaim": {"claimName": "uploads"}}]
    spec = {"containers": [container], "volumes": volumes}
    rig.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "reader"}, "spec": spec}, options=["--wait"])
    assert windlass("exec", "reader", "--", "cat", "/uploads/greeting") == "hello\n"
    windlass("exec", "reader", "--", "busybox", "dd", "if=/dev/urandom", "of=/uploads/big", "bs=1M", "count=300")
    windlass("exec", "reader", "--", "busybox", "mv", "/uploads/big", "/uploads/renamed")
    windlass("exec", "reader", "--", "busybox", "rm", "/uploads/renamed")
    windlass("delete", "pod", "reader", "--now")


def test_machines_are_added_and_removed_while_two_copies_stay(rig):
    fourth = rig.join(as_control_plane=False)
    rig.machines.append(fourth)
    wait_for_members(rig)
    fourth.power_off()
    wait_for_members(rig, **{fourth.name: "Down"})
    assert f"the server on {fourth.name} is down" in rig.operator.windlass("why", "-A", check=False)
    assert "second-to-last copy" in rig.operator.windlass("remove", rig.machines[1].name, check=False)
    retry(rig.check_writable, rig.machines[1])

    rig.machines.remove(fourth)
    rig.operator.windlass("remove", fourth.name)
    wait_for_members(rig)
    assert read_object(rig) == CONTENT


def test_the_last_copy_is_used_only_when_the_others_are_declared_lost(rig):
    """The two members lose their directories, so that the control planes stay."""
    members = get(rig.operator, STORE)["status"]["members"]
    for machine in rig.machines[1:]:
        machine.sync()
        machine.power_off()
        machine.power_on()
        machine.run("rm", "-r", machine.disk / "garage")
    for machine in rig.machines[1:]:
        machine.windlass("up")

    def check_blocked():
        obstacle = get(rig.operator, STORE)["status"].get("obstacle")
        expect(obstacle == "more than one member is absent", f"the obstacle is {obstacle}")

    retry(check_blocked)
    lost = [member["id"] for member in members if member["node"] != rig.operator.name]
    assert lost[0] in rig.operator.windlass("why", "-A", check=False)
    request(rig.operator, "PATCH", STORE, {"spec": {"lostMembers": lost}})
    wait_for_members(rig)
    assert read_object(rig) == CONTENT
