"""What comes with the account that a pod runs as."""

import itertools

import pytest

from windlass.errors import ForbiddenError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import UserInfo
from windlass_admission.service_account import ServiceAccount
from windlass_kinds.objects.pods import TOKEN_MOUNT_PATH


class Accounts:
    def __init__(self, *accounts):
        self.accounts = accounts

    def get(self, resource, namespace, name):
        assert (resource, namespace) == ("serviceaccounts", "ns")
        return next((one for one in self.accounts if one["metadata"]["name"] == name), None)


def admitted(pod_spec=None, *accounts):
    containers = [{"name": "a"}, {"name": "b"}]
    pod = {"metadata": {}, "spec": {"containers": containers, "initContainers": [{"name": "i"}], **(pod_spec or {})}}
    user = UserInfo("admin", ("system:masters",))
    ServiceAccount().admit(
        AdmissionRequest(
            "CREATE", "", "v1", "Pod", "pods", "", "ns", "x", pod, None, user, False, Accounts(*accounts), []
        )
    )
    return pod["spec"]


def account(name="default", **fields):
    return {"metadata": {"name": name}, **fields}


def test_every_container_gets_the_files_that_client_libraries_look_for():
    spec = admitted()
    assert spec["serviceAccountName"] == spec["serviceAccount"] == "default"
    (volume,) = spec["volumes"]
    assert volume["name"].startswith("kube-api-access-")
    sources = volume["projected"]["sources"]
    assert [next(iter(source)) for source in sources] == ["serviceAccountToken", "configMap", "downwardAPI"]
    mount = {"name": volume["name"], "readOnly": True, "mountPath": TOKEN_MOUNT_PATH}
    assert [one["volumeMounts"] for one in (*spec["initContainers"], *spec["containers"])] == [[mount]] * 3


def test_what_is_changed_in_one_pods_volume_stays_there():
    """Admission plugins that come later change pods in place."""
    admitted()["volumes"][0]["projected"]["sources"][0]["serviceAccountToken"]["audience"] = "elsewhere"
    assert "audience" not in admitted()["volumes"][0]["projected"]["sources"][0]["serviceAccountToken"]


@pytest.mark.parametrize("named", [{"serviceAccountName": ""}, {"serviceAccountName": "", "serviceAccount": "robot"}])
def test_an_empty_name_is_none(named):
    spec = admitted(named, account("robot"))
    assert spec["serviceAccountName"] == spec["serviceAccount"] == named.get("serviceAccount", "default")


CASES = {(None, None), (None, True), (True, None), (True, False), (True, True)}


@pytest.mark.parametrize(("own", "its"), list(itertools.product([None, True, False], repeat=2)))
def test_precedence_of_automount_settings(own, its):
    """C151: the pod's word beats the account's; five of the nine combinations mount."""
    asked = {} if own is None else {"automountServiceAccountToken": own}
    found = account(**({} if its is None else {"automountServiceAccountToken": its}))
    assert ("volumes" in admitted(asked, found)) == ((own, its) in CASES)


def test_what_a_container_mounts_there_itself_stays():
    mine = {"name": "mine", "mountPath": TOKEN_MOUNT_PATH}
    containers = [{"name": "a", "volumeMounts": [mine]}]
    spec = admitted({"containers": containers, "initContainers": []})
    assert (spec["containers"][0]["volumeMounts"], spec.get("volumes")) == ([mine], None)
    brought = admitted({"volumes": [{"name": "kube-api-access-old", "projected": {}}]})
    assert len(brought["volumes"]) == 1
    assert brought["containers"][1]["volumeMounts"][0]["name"] == "kube-api-access-old"


def test_pull_secrets_come_from_the_account_unless_the_pod_names_some():
    robot = account("robot", imagePullSecrets=[{"name": "registry"}])
    assert admitted({"serviceAccountName": "robot"}, robot)["imagePullSecrets"] == [{"name": "registry"}]
    own = {"serviceAccountName": "robot", "imagePullSecrets": [{"name": "own"}]}
    assert admitted(own, robot)["imagePullSecrets"] == [{"name": "own"}]


def test_an_account_that_does_not_exist_is_rejected():
    with pytest.raises(
        ForbiddenError, match='error looking up service account ns/robot: serviceaccount "robot" not found'
    ):
        admitted({"serviceAccountName": "robot"})
