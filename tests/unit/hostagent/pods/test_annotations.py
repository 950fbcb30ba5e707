"""The pod annotations that extend Kubernetes grant nothing that the pod's spec forbids."""

import pytest

from windlass.plugin.interfaces.runtime import Mount
from windlass.plugin.interfaces.volume import Published
from windlass_hostagent.pods.config.hostname import hosts_file
from windlass_hostagent.pods.config.security import SecurityError, container_security
from windlass_hostagent.pods.volumes.translate import PlannedMount, is_filled_from_image


def pod(key, value, **spec):
    annotations = {f"windlass.dev/{key}": value}
    return {"metadata": {"name": "web-1", "namespace": "shop", "uid": "1", "annotations": annotations}, "spec": spec}


def test_a_named_user_yields_to_the_security_context():
    def user(name="web", users="web=app:staff", **context):
        return container_security(pod("users", users, securityContext=context), {"name": name}, "1000:5").user

    assert (user(), user("other"), user(runAsUser=7)) == ("app:staff", "1000", "7")
    assert user(users="web=*") == "1000:5"
    for users in ("web=root", "web=0"):
        with pytest.raises(SecurityError, match="runAsNonRoot"):
            user(users=users, runAsNonRoot=True)
    with pytest.raises(SecurityError, match="CONTAINER=USER"):
        user(users="web=:")


def test_own_names_stay_on_the_pods_line():
    text = hosts_file(pod("own-names", "My_DB\n#x db.internal"), ["10.0.0.2"], "cluster.local")
    assert text.endswith("\n10.0.0.2\tweb-1\tMy_DB\tdb.internal\n")


@pytest.mark.parametrize(
    ("source", "readonly", "is_filled"),
    [("persistentVolumeClaim", False, True), ("persistentVolumeClaim", True, False), ("hostPath", False, False)],
)
def test_only_a_writable_claim_is_filled(source, readonly, is_filled):
    annotated = pod("fill-volumes", "data", volumes=[{"name": "data", source: {}}])
    planned = PlannedMount("data", "", Mount("/a", "/b"))
    assert is_filled_from_image(annotated, planned, Published("/a", readonly=readonly)) == is_filled
