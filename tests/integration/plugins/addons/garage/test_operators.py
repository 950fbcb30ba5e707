"""The operators, on simulated nodes. tests/simulation/test_replicated_files.py has the real Garage."""

from base64 import b64decode

import pytest

from windlass import ForbiddenError, InvalidError


def wait_for_states(cluster, **expected):
    def has_states(store):
        return {member["node"]: member["state"] for member in store["status"].get("members", ())} == expected

    cluster.wait_for("filestores", "cluster", has_states)


def create_bucket(cluster, namespace="default", **spec):
    """Return the values of its Secret."""
    metadata = {"name": "media", "namespace": namespace}
    cluster.apply({"apiVersion": "garage.windlass.dev/v1", "kind": "Bucket", "metadata": metadata, "spec": spec})
    cluster.wait_for("buckets", "media", lambda bucket: bucket.get("status", {}).get("isReady"), namespace=namespace)
    secret = cluster.get("secrets", "media-bucket", namespace=namespace)
    return {key: b64decode(value).decode() for key, value in secret["data"].items()}


def delete_bucket(cluster):
    cluster.delete("buckets", "media")
    cluster.wait_for("secrets", "media-bucket", lambda secret: not secret)


def test_a_lost_machine_is_replaced_and_the_others_are_kept_meanwhile(cluster, garage):
    wait_for_states(cluster, node1="Complete", node2="Complete", node3="Complete")
    garage.down.add("node3")
    wait_for_states(cluster, node1="Complete", node2="Complete", node3="Down")
    with pytest.raises(ForbiddenError, match="second-to-last copy"):
        cluster.delete("nodes", "node1")
    cluster.stop_node("node3")
    cluster.delete("nodes", "node3")
    cluster.add_node({"name": "node4"})
    wait_for_states(cluster, node1="Complete", node2="Complete", node3="Removed", node4="CatchingUp")
    wait_for_states(cluster, node1="Complete", node2="Complete", node4="Complete")
    assert (garage.version, garage.repairs) == (2, 3)


def test_a_bucket_has_its_own_key_and_its_objects_outlive_it(cluster, garage):
    cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "other"}})
    first = create_bucket(cluster, size="1Mi")
    other = create_bucket(cluster, "other")
    name = first["BUCKET_NAME"]
    assert other["BUCKET_NAME"] != name
    assert garage.keys[first["AWS_ACCESS_KEY_ID"]]["grants"] == {name: {"read": True, "write": True, "owner": False}}
    assert garage.buckets[name]["quota"] == 1 << 20

    garage.buckets[name]["objects"] = 1
    delete_bucket(cluster)
    assert list(garage.keys) == [other["AWS_ACCESS_KEY_ID"]]
    assert garage.buckets[name]["objects"] == 1
    assert create_bucket(cluster)["BUCKET_NAME"] == name
    garage.buckets[name]["objects"] = 0
    delete_bucket(cluster)
    assert list(garage.buckets) == [other["BUCKET_NAME"]]


def test_no_bucket_grows_while_a_disk_is_nearly_full(cluster, garage):
    bucket = garage.buckets[create_bucket(cluster)["BUCKET_NAME"]]
    for garage.free_bytes, quota in ((14, 0), (15, None)):
        cluster.wait_for(
            "buckets", "media", lambda found, quota=quota: found["status"]["applied"].endswith(f"/{quota}")
        )
        assert bucket["quota"] == quota


def test_the_store_keeps_its_directory(cluster):
    with pytest.raises(InvalidError, match="immutable"):
        cluster.patch("filestores", "cluster", {"spec": {"directory": "/elsewhere"}})
