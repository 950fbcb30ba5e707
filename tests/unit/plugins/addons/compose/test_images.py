"""What a service takes from its image, given what nodes report."""

import json
from dataclasses import replace

import pytest

from tests.support.compose import model_of, of_kind
from windlass_compose.facts.images import resolve_images, services_in
from windlass_compose.facts.inspection import BUSY_SECONDS, RESPONSE_SECONDS, Inspection, result_of
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.inputs import Deployed, Facts

OLD, NEW = "sha256:" + "a" * 64, "sha256:" + "b" * 64
DATA = {"Volumes": {"/data": {}}}
CHECK = {"Healthcheck": {"Test": ["CMD-SHELL", "check"], "Interval": 2 * 10**9, "Timeout": 4 * 10**9, "Retries": 7}}


def found(config, image_id=OLD, node="one"):
    return Inspection(node, image_id, {"Config": config, "RepoDigests": [f"db@{image_id[:-1]}0"]})


def deploy(db, *inspections, after=None, pods=(), renewed=(), **others):
    """Return the translation of the service `db`, whose image the nodes describe, after an earlier translation."""
    model = model_of({"services": {"db": {"image": "db:1", **db}, **others}, "volumes": {"named": {}}})
    deployed = Deployed()
    if after:
        workloads = [
            {**workload, "metadata": {**workload["metadata"], "creationTimestamp": ""}}
            for workload in of_kind(after, "Deployment").values()
        ]
        deployed = Deployed(workloads, of_kind(after, "PersistentVolumeClaim"))
    facts = Facts(deployed=deployed, is_preliminary=True)
    services = services_in(translate(model, facts=facts).manifests, list(model["services"]), deployed)
    for service in services:
        service.inspections, service.pods = list(inspections), pods
    images, warnings = resolve_images(services, services)
    translation = translate(model, facts=replace(facts, images=images, renewed=renewed, is_preliminary=False))
    return replace(translation, warnings=[*warnings, *translation.warnings])


def template(translation, name="db"):
    return of_kind(translation, "Deployment")[name]["spec"]["template"]


def container(translation):
    return template(translation)["spec"]["containers"][0]


def claims(translation, name="db"):
    spec = template(translation, name)["spec"]
    names = {
        volume["name"]: volume.get("persistentVolumeClaim", {}).get("claimName") for volume in spec.get("volumes", ())
    }
    return {mount["mountPath"]: names[mount["name"]] for mount in spec["containers"][0].get("volumeMounts", ())}


def running(translation, image_id=OLD):
    statuses = [{"name": "db", "imageID": image_id}]
    return [{**template(translation), "status": {"phase": "Running", "containerStatuses": statuses}}]


def warned(translation, text):
    return any(text in warning for warning in translation.warnings)


@pytest.mark.parametrize(
    ("check", "expected"),
    [
        ({}, ("check", 2, 4, 7)),
        ({"interval": "9s", "timeout": "0s"}, ("check", 9, 4, 7)),
        ({"test": "own", "retries": 1}, ("own", 2, 4, 1)),
    ],
)
def test_health_checks_are_merged_field_by_field(check, expected):
    probe = container(deploy({"healthcheck": check}, found(CHECK | {"Shell": ["bash", "-c"]})))["readinessProbe"]
    assert probe["exec"]["command"] == ["bash", "-c", expected[0]]
    assert (probe["periodSeconds"], probe["timeoutSeconds"], probe["failureThreshold"]) == expected[1:]


@pytest.mark.parametrize("check", [{"disable": True}, {"test": ["NONE"]}])
def test_the_file_can_turn_the_images_check_off(check):
    assert "readinessProbe" not in container(deploy({"healthcheck": check}, found(CHECK)))


def test_an_empty_entrypoint_runs_the_images_command():
    assert container(deploy({"entrypoint": []}, found({"Cmd": ["serve", "$X"]})))["command"] == ["serve", "$$X"]
    with pytest.raises(TranslationError, match="needs a `command`"):
        deploy({"entrypoint": []})


def test_a_volume_gets_a_claim_unless_the_file_mounts_that_very_path():
    paths = ["/data/", "/named", "/named/inner", "/tmp", "relative", "/"]
    translation = deploy(
        {"volumes": ["named:/named/"], "tmpfs": ["/tmp:size=1m"]}, found({"Volumes": dict.fromkeys(paths)})
    )
    anonymous = {path for path, name in claims(translation).items() if name and name.startswith("db--")}
    assert anonymous == {"/data", "/named/inner", "/relative"}
    assert of_kind(deploy({}, found(DATA)), "Deployment")["db"]["spec"]["strategy"]["type"] == "Recreate"


def test_volumes_from_shares_the_volume_of_an_image():
    translation = deploy({}, found(DATA), dump={"image": "db:1", "volumes_from": ["db"]})
    assert claims(translation, "dump") == claims(translation) != {}
    assert len(of_kind(translation, "PersistentVolumeClaim")) == 1


def test_replicas_do_not_share_a_volume_and_one_replica_gets_its_data_back():
    single = deploy({}, found(DATA))
    scaled = deploy({"scale": 3}, found(DATA), after=single)
    assert claims(scaled) == {}
    assert warned(scaled, f"stays in the claim {claims(single)['/data']}")
    assert claims(deploy({}, found(DATA), after=scaled)) == claims(single)


def test_a_renewed_volume_is_kept_from_then_on():
    first = deploy({}, found(DATA))
    renewed = deploy({}, found(DATA), after=first, renewed=["db"])
    assert claims(renewed) != claims(first)
    assert template(deploy({}, found(DATA), after=renewed)) == template(renewed)


def test_only_another_image_changes_the_pods():
    first = deploy({}, found({}))
    assert template(deploy({}, found({}), after=first)) == template(first)
    moved = deploy({}, found({}, NEW), after=first)
    assert template(moved)["metadata"]["annotations"]["windlass.dev/image-ids"] == f"db:1={NEW}"


@pytest.mark.parametrize(("old", "new"), [(OLD, NEW), (NEW, OLD)])
def test_nodes_with_different_images_cause_one_rollout(old, new):
    mixed = found({}, old), found({}, new, node="two")
    moved = deploy({}, *mixed, after=deploy({}, mixed[0]))
    assert new in template(moved)["metadata"]["annotations"]["windlass.dev/image-ids"]
    assert warned(moved, "the nodes one, two have different images")
    assert template(deploy({}, *mixed, after=moved)) == template(moved)


def test_architectures_of_one_image_are_no_difference():
    other = replace(found({}), node="two", id=NEW)
    assert deploy({}, found({}), other).warnings == []


def test_without_a_node_the_record_counts():
    first, silent = deploy({}, found(DATA | CHECK)), Inspection(problem="node one does not respond")
    again = deploy({}, silent, after=first)
    assert again.manifests == first.manifests == deploy({}, after=first).manifests
    assert warned(again, "were not inspected (node one does not respond)")
    other = deploy({"image": "other:2"}, silent, after=first)
    assert claims(other) == claims(first)
    assert "readinessProbe" not in container(other)


@pytest.mark.parametrize("reported", [OLD, f"docker.io/library/db@{OLD[:-1]}0"])
def test_pods_that_were_applied_without_facts_stay_until_their_tag_moves(reported):
    first = deploy({})
    adopted = deploy({}, found({}), after=first, pods=running(first, reported))
    assert template(adopted) == template(first) == template(deploy({}, found({}), after=adopted))
    assert template(deploy({}, found({}, NEW), after=adopted)) != template(first)
    assert template(deploy({}, found({}, NEW), after=first, pods=running(first, reported))) != template(first)


def test_data_that_only_a_container_has_is_lost_only_on_request():
    first = deploy({})
    earlier = {"after": first, "pods": running(first)}
    kept = deploy({}, found(DATA | CHECK), **earlier)
    assert kept.manifests == first.manifests
    assert warned(kept, "only its running container has the data of the image's VOLUME /data")
    for change, image_id in [({"environment": {"A": "1"}}, OLD), ({"volumes": ["named:/data"]}, OLD), ({}, NEW)]:
        with pytest.raises(TranslationError, match=r"this apply would lose.*renew-anon-volumes=db"):
            deploy(change, found(DATA, image_id), **earlier)
    assert "/data" in claims(deploy({}, found(DATA), renewed=["db"], **earlier))


def inspecting_pod(phase="Pending", **state):
    statuses = [{"imageID": OLD, "state": state}] if state else []
    return {"spec": {"nodeName": "one"}, "status": {"phase": phase, "containerStatuses": statuses}}


def test_the_states_of_an_inspecting_pod():
    described = inspecting_pod("Succeeded", terminated={"exitCode": 0, "message": json.dumps({"Config": {}})})
    assert result_of(described, 0).description == {"Config": {}}
    assert result_of(inspecting_pod(waiting={"reason": "ContainerCreating"}), 3600) is None
    assert result_of(inspecting_pod(), 0) is None
    assert result_of(inspecting_pod(), RESPONSE_SECONDS).problem == "node one does not respond"
    assert result_of(inspecting_pod(), RESPONSE_SECONDS, {"other"}).problem == "node one does not respond"
    assert result_of(inspecting_pod(), RESPONSE_SECONDS, {"one"}) is None
    assert result_of(inspecting_pod(), BUSY_SECONDS, {"one"}).problem == "node one does not respond"
    unschedulable = {"spec": {}, "status": {"conditions": [{"reason": "Unschedulable", "message": "no nodes"}]}}
    assert result_of(unschedulable, 0).problem == "no nodes"


def test_a_node_of_an_earlier_release_only_pulls():
    result = result_of(inspecting_pod("Failed", terminated={"exitCode": 128, "message": "no such command"}), 0)
    assert (result.description, result.is_pulled, result.has_failed) == (None, True, False)
    assert result_of(inspecting_pod(waiting={"reason": "ImagePullBackOff"}), 0).has_failed
