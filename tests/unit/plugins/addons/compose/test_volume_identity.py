"""A volume is its name, whatever its key, its project and its claim are called."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from tests.support.compose import model_of, of_kind
from tests.unit.plugins.addons.compose.test_takeover import ANONYMOUS, STOPPED, applied, docker, volume_of
from windlass_compose.commands.selection import claims_of
from windlass_compose.markers import DOCKER_VOLUME, ENDS_WITH_SERVICE, RETAINED, RETIRED
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.docker_facts import Docker, DockerVolume, Namesake
from windlass_compose.translation.inputs import Deployed, Facts
from windlass_kinds.objects.docker_volumes import DOCKER_PATH, DockerVolumeRequest
from windlass_kinds.objects.volumes import MADE_BY_NODE, SELECTED_NODE, STORAGE_PROVISIONER

CLAIM = "PersistentVolumeClaim"


def deploy(claims, volumes, name="shop"):
    """Apply a project that mounts all its volumes, add its claims to `claims`, and return the mounted ones."""
    service = {"image": "db", "restart": "always", "volumes": [f"{key}:/{key}" for key in volumes]}
    model = model_of({"services": {"db": service}, "volumes": volumes}, name=name)
    translation = translate(model, namespace="shop", facts=Facts(Deployed(claims=claims), docker=docker()))
    claims.update(of_kind(translation, CLAIM))
    return set(claims_of(of_kind(translation, "Deployment")["db"]["spec"]["template"]))


@pytest.mark.parametrize("has_record", [True, False])
@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({"data": None}, {"db": {"name": "shop_data"}}),
        ({"db": {"name": "shop_data"}}, {"data": None}),
        ({"data": None}, {"data": {"name": "shop_data", "external": True}}),
        ({"data": {"name": "a.b"}}, {"db": {"name": "a.b", "external": True}}),
        ({"data": None}, {"data": None, "also": {"name": "shop_data"}}),
    ],
)
def test_the_same_name_keeps_the_data(before, after, has_record):
    claims = {}
    first = deploy(claims, before)
    for claim in () if has_record else claims.values():
        del claim["metadata"]["annotations"]
    assert deploy(claims, after) == deploy(claims, after) == first


@pytest.mark.parametrize("name", ["data", "other", "shop-data", "Shop_data"])
def test_another_name_is_another_volume_until_it_is_changed_back(name):
    claims = {}
    first = deploy(claims, {"data": None})
    second = deploy(claims, {"data": {"name": name}})
    assert second != first
    assert deploy(claims, {"data": None}) == first
    assert deploy(claims, {"data": {"name": name}}) == second


@pytest.mark.parametrize(
    ("key", "name", "is_replaced"),
    [("data", "other", True), ("new", "shop_new", True), ("data", "shop_data", False), ("new", "shop_data", False)],
)
def test_a_warning_names_the_volume_that_a_service_no_longer_mounts(key, name, is_replaced):
    def translated(key, name, deployed):
        services = {
            "db": {"image": "db", "restart": "always", "volumes": [f"{key}:/data", "logs:/logs"]},
            "web": {"image": "web", "restart": "always", "volumes": ["logs:/data"]},
        }
        model = model_of({"services": services, "volumes": {key: {"name": name}, "logs": None}}, name="shop")
        return translate(model, namespace="shop", facts=Facts(deployed, docker=docker()))

    first = translated("data", "shop_data", Deployed())
    workloads = list(of_kind(first, "Deployment").values())
    for workload in workloads:
        workload["metadata"] |= {"uid": workload["metadata"]["name"], "creationTimestamp": "2026-01-01T00:00:00Z"}
    second = translated(key, name, Deployed(workloads, of_kind(first, CLAIM)))
    warning = f"services.db.volumes: /data changes to the volume {name}; its data stays in the volume shop_data"
    assert list(second.warnings) == ([warning] if is_replaced else [])


def test_declaring_a_volume_external_changes_no_pod():
    mounts = {"db": ["data:/data"], "backup": ["data:/data", "dumps:/dumps"], "upload": ["dumps:/dumps"]}
    services = {name: {"image": "app", "volumes": volumes} for name, volumes in mounts.items()}
    claims = {}
    pods = []
    for data in (None, {"name": "shop_data", "external": True}):
        model = model_of({"services": services, "volumes": {"data": data, "dumps": None}}, name="shop")
        translation = translate(model, namespace="shop", facts=Facts(Deployed(claims=claims), docker=docker()))
        claims.update(of_kind(translation, CLAIM))
        pods.append([one["spec"]["template"] for one in of_kind(translation, "Deployment").values()])
    assert pods[0] == pods[1]


def test_similar_keys_are_different_volumes():
    assert len(deploy({}, {"a-b": None, "a_b": None, "A-b": None, "a.b": None, "other": {"name": "a-b"}})) == 5


def test_projects_in_a_namespace_share_a_name_but_not_a_key():
    claims = {}
    volumes = {"data": None, "media": {"name": "media"}}
    assert deploy(claims, volumes) & deploy(claims, volumes, name="blog") == {"media"}
    assert claims["media"]["metadata"]["labels"]["compose.windlass.dev/project"] == "shop"


@pytest.mark.parametrize("is_external", [False, True])
@pytest.mark.parametrize(
    ("annotations", "path"), [({}, "/local/pvc-1"), ({DOCKER_VOLUME: "shop_data", DOCKER_PATH: "/docker"}, "/docker")]
)
def test_projects_in_two_namespaces_share_a_name(is_external, annotations, path):
    volume = {
        "metadata": {"annotations": {MADE_BY_NODE: "one", **annotations}},
        "spec": {"local": {"path": "/local/pvc-1"}},
    }
    facts = Docker(
        read_problem="laptop", namesakes=[Namesake("shop_data", of_kind(applied(None), CLAIM)["data"], volume)]
    )
    definition = {"name": "shop_data", "external": is_external}
    first = applied(facts, definition=definition, name="blog")
    assert volume_of(first)["local"]["path"] == path
    again = applied(facts, definition=definition, name="blog", after=first)
    assert again.manifests == first.manifests
    assert again.warnings == first.warnings == []
    moved = replace(facts.namesakes[0], volume={"metadata": {}, "spec": {"local": {"path": "/local/pvc-2"}}})
    (warning,) = applied(replace(facts, namesakes=[moved]), definition=definition, name="blog", after=first).warnings
    assert "shop_data in namespace shop has separate data" in warning


def test_a_claim_requests_composes_name_and_labels():
    request = DockerVolumeRequest.of(of_kind(applied(None, definition={"labels": ["a=b"]}), CLAIM)["data"])
    labels = {"a": "b", "com.docker.compose.project": "shop", "com.docker.compose.volume": "data"}
    assert request == DockerVolumeRequest("shop_data", labels, adopts=True)
    assert not DockerVolumeRequest.of(of_kind(applied(None, namespace="staging"), CLAIM)["data"]).adopts


def test_an_earlier_claim_is_reported_as_invisible_on_a_docker_node():
    first = applied(None)
    claim = of_kind(first, CLAIM)["data"]
    claim["spec"]["volumeName"] = "pvc-1"
    claim["metadata"]["annotations"] = {SELECTED_NODE: "one", STORAGE_PROVISIONER: "windlass.dev/hostpath"}
    (warning,) = applied(Docker(docker_nodes=["one"]), after=first).warnings
    assert "Docker cannot see this data as shop_data" in warning
    assert applied(Docker(docker_nodes=["two"]), after=first).warnings == []


def test_the_claim_of_a_volume_that_the_node_adopted_says_that_the_data_stays():
    first = applied(None)
    of_kind(first, CLAIM)["data"]["spec"]["volumeName"] = "pvc-1"
    metadata = {"name": "pvc-1", "annotations": {DOCKER_VOLUME: "shop_data", RETAINED: "it stays"}}
    first.manifests.append({"kind": "PersistentVolume", "metadata": metadata, "spec": {}})
    assert of_kind(applied(Docker(), after=first), CLAIM)["data"]["metadata"]["annotations"][RETAINED] == "it stays"


def test_a_removed_volume_starts_empty_only_after_down():
    first = applied(docker(DockerVolume("shop_data", "/docker/shop_data/_data")))
    assert "Docker no longer has the volume shop_data, so it starts empty" in applied(docker(), after=first).warnings[0]
    deployed = Deployed(list(of_kind(first, "Deployment").values()), of_kind(first, CLAIM))
    model = model_of({"services": {"db": {"image": "db", "volumes": ["data:/data"]}}, "volumes": {"data": None}})
    with pytest.raises(TranslationError, match="run `windlass compose down` first"):
        translate(model, facts=Facts(deployed, docker=docker(persistent_volumes=of_kind(first, "PersistentVolume"))))


@pytest.mark.parametrize(("year", "is_inherited"), [(2020, False), (2022, True)])
def test_after_down_an_anonymous_volume_returns_only_if_compose_has_run_since(year, is_inherited):
    container = replace(STOPPED, volumes={"/data": ANONYMOUS}, started=datetime(year, 1, 1, tzinfo=UTC))
    facts = docker(ANONYMOUS, containers=[container])
    first = applied(facts, ["/data"])
    ((name, claim),) = of_kind(first, CLAIM).items()
    claim["metadata"]["annotations"][RETIRED] = "2021-01-01T00:00:00+00:00"
    again = applied(facts, ["/data"], after=first)
    assert list(of_kind(again, CLAIM)) == [f"{name}-1"]
    assert bool(of_kind(again, "PersistentVolume")) == is_inherited


def test_an_anonymous_volume_of_an_earlier_release_outlives_its_service():
    first = applied(docker(), ["/data"])
    assert ENDS_WITH_SERVICE in str(applied(docker(), ["/data"], after=first).manifests)
    (claim,) = of_kind(first, CLAIM).values()
    del claim["metadata"]["annotations"]
    assert ENDS_WITH_SERVICE not in str(applied(docker(), ["/data"], after=first).manifests)


@pytest.mark.parametrize(("mount", "offers_long_form"), [("v:/data", True), ("v:/data:ro", False)])
def test_a_one_letter_volume_is_explained(mount, offers_long_form):
    with pytest.raises(TranslationError, match="Compose reads v:/data as a path on a Windows drive; give") as caught:
        applied(None, [mount])
    assert ("{type: volume" in str(caught.value)) == offers_long_form
