"""A variable without a value, from the file to the container's configuration."""

from tests.support.compose import model_of, of_kind
from windlass_compose.markers import EDITION, UNSET_ENV
from windlass_compose.translation import translate
from windlass_compose.translation.inputs import Deployed, Edition, Facts
from windlass_hostagent.pods.steps.containers import unset_variables


def deployment(deployed=(), guests=None, **service):
    model = model_of({"services": {"app": {"image": "a", **service}, **(guests or {})}})
    return of_kind(translate(model, facts=Facts(Deployed(workloads=deployed))), "Deployment")["app"]


def test_each_container_unsets_its_own_variables():
    guest = {"image": "a", "network_mode": "service:app", "environment": ["OF_GUEST"]}
    step = {"command": "true", "environment": {"DEBUG": "1"}}
    variables = {"DEBUG": None, "PROXY": None, "EMPTY": ""}
    pod = deployment(guests={"guest": guest}, environment=variables, pre_start=[step])["spec"]["template"]
    assert unset_variables(pod, "app") == ("DEBUG", "PROXY")
    assert unset_variables(pod, "pre-start--1") == ("PROXY",)
    assert unset_variables(pod, "guest") == ("OF_GUEST",)


def test_the_node_ignores_malformed_entries():
    pod = {"metadata": {"annotations": {UNSET_ENV: "app app= app=A=1 B app=C"}}}
    assert unset_variables(pod, "app") == ("C",)


def test_an_upgrade_replaces_no_container():
    deployed = deployment()
    deployed["metadata"]["annotations"][EDITION] = str(Edition.V0_5)
    assert deployment([deployed], environment=["PROXY"])["spec"] == deployed["spec"]
    changed = deployment([deployed], environment=["PROXY"], image="b")
    assert unset_variables(changed["spec"]["template"], "app") == ("PROXY",)
