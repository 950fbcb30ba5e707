"""Which claims get Docker's volumes, and which of Compose's containers must stop first."""

from dataclasses import replace

import pytest

from tests.support.compose import model_of, of_kind
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.docker_facts import Container, Docker, DockerVolume
from windlass_compose.translation.inputs import Deployed, Facts

ANONYMOUS, OTHER = "a" * 64, "b" * 64
STOPPED = Container("shop-db-1", "shop", "db")
RUNNING = replace(STOPPED, is_running=True)


def node(name="one", runtime="docker://28"):
    metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
    return {"metadata": metadata, "status": {"nodeInfo": {"containerRuntimeVersion": runtime}}}


def docker(*volumes, **fields):
    found = [DockerVolume(volume, f"/docker/{volume}") if isinstance(volume, str) else volume for volume in volumes]
    return replace(Docker(node(), {volume.name: volume for volume in found}, has_responded=True), **fields)


def applied(facts, mounts=("data:/data",), definition=None, *, after=None, name="shop", namespace="", **keys):
    """Translate a project. `after` is an earlier translation, whose claims and volumes then exist."""
    service = {"image": "db", "restart": "always", "volumes": list(mounts), **keys}
    model = model_of({"services": {"db": service}, "volumes": {"data": definition}}, name=name)
    claims = {}
    if after:
        claims = of_kind(after, "PersistentVolumeClaim")
        claims = {key: found for key, found in claims.items() if found["metadata"]["namespace"] == (namespace or name)}
        volumes = {key: {"status": {}} | found for key, found in of_kind(after, "PersistentVolume").items()}
        facts = replace(facts, persistent_volumes=volumes)
    return translate(model, namespace=namespace, facts=Facts(Deployed(claims=claims), docker=facts))


def volume_of(translation):
    """Return the spec of the only PersistentVolume, after checking that the service mounts it."""
    ((name, volume),) = of_kind(translation, "PersistentVolume").items()
    claim = volume["spec"]["claimRef"]["name"]
    assert of_kind(translation, "PersistentVolumeClaim")[claim]["spec"]["volumeName"] == name
    assert f"'claimName': '{claim}'" in str(of_kind(translation, "Deployment")["db"])
    return volume["spec"]


@pytest.mark.parametrize(
    ("definition", "name"),
    [(None, "shop_data"), ({"name": "Old_Data"}, "Old_Data"), ({"external": True}, "data")],
)
def test_a_named_volume_is_used_in_place_and_stays_so(definition, name):
    first = applied(docker(name, "other"), definition=definition)
    spec = volume_of(first)
    assert (spec["local"]["path"], spec["persistentVolumeReclaimPolicy"]) == (f"/docker/{name}", "Retain")
    assert "'values': ['one']" in str(spec["nodeAffinity"])
    for facts in (
        docker(name),
        docker(node=node("two")),
        Docker(node(), read_problem="stopped"),
        Docker(read_problem="laptop"),
    ):
        again = applied(facts, definition=definition, after=first)
        assert (again.manifests, again.warnings) == (first.manifests, [])


def test_without_a_docker_volume_the_claim_is_ordinary():
    translation = applied(docker("other"))
    assert (translation.manifests, translation.warnings) == (applied(None).manifests, [])


def test_an_anonymous_volume_is_that_of_the_services_first_container():
    containers = [
        replace(STOPPED, name="shop-db-run", is_one_off=True, volumes={"/data": "c" * 64}),
        replace(STOPPED, name="shop-web-1", service="web", volumes={"/data": "d" * 64}),
        replace(STOPPED, volumes={"/data": ANONYMOUS, "/former": "shop_former"}),
        replace(STOPPED, name="shop-db-2", volumes={"/data": OTHER}),
    ]
    translation = applied(docker(ANONYMOUS, OTHER, containers=containers), ["/data/"])
    assert volume_of(translation)["local"]["path"] == f"/docker/{ANONYMOUS}"
    (warning,) = translation.warnings
    assert warning.startswith(f"services.db.volumes: the Docker volume {OTHER} of shop-db-2:/data is not used")


def test_a_renewed_anonymous_volume_starts_empty():
    facts = docker(ANONYMOUS, containers=[replace(STOPPED, volumes={"/data": ANONYMOUS})])
    model = model_of({"services": {"db": {"image": "db", "volumes": ["/data"]}}})
    assert not of_kind(translate(model, facts=Facts(docker=facts, renewed=["db"])), "PersistentVolume")


def test_another_project_name_in_this_directory_is_reported():
    containers = [replace(STOPPED, project="prod", volumes={"/data": ANONYMOUS})]
    translation = applied(docker(ANONYMOUS, containers=containers), ["/data"])
    assert not of_kind(translation, "PersistentVolume")
    assert "has run this directory as prod" in translation.warnings[0]


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"type": "none", "o": "bind", "device": "/srv/data"}, {"local": {"path": "/srv/data"}}),
        (
            {"type": "nfs", "o": "addr=nas,nfsvers=4", "device": ":/export"},
            {"nfs": {"server": "nas", "path": "/export"}, "mountOptions": ["nfsvers=4"]},
        ),
    ],
)
def test_the_options_of_an_external_volume_say_where_its_data_is(options, expected):
    facts = docker(DockerVolume("data", "/docker/data", options))
    assert volume_of(applied(facts, definition={"external": True})).items() >= expected.items()


@pytest.mark.parametrize(
    ("volume", "message"),
    [
        (DockerVolume("shop_data", "/docker", {"type": "cifs", "device": "//nas/a"}), "it has the type cifs"),
        (DockerVolume("shop_data", "/docker", obstacle="rootless"), "rootless"),
    ],
)
def test_a_volume_that_cannot_be_mounted_is_an_error(volume, message):
    with pytest.raises(TranslationError, match=f"volumes.data: the Docker volume shop_data cannot be used: {message}"):
        applied(docker(volume))


@pytest.mark.parametrize("facts", [docker(), Docker(read_problem="laptop")])
def test_a_missing_external_volume_is_an_error(facts):
    with pytest.raises(TranslationError, match='external volume "data" not found'):
        applied(facts, definition={"external": True})
    assert applied(facts, definition={"external": True}, after=applied(None)).warnings == []


def test_projects_share_an_external_volume():
    external = {"external": True}
    first = applied(docker("data"), definition=external)
    elsewhere = applied(docker("data"), definition=external, after=first, namespace="staging")
    assert volume_of(elsewhere)["local"] == volume_of(first)["local"]
    assert of_kind(elsewhere, "PersistentVolume").keys() != of_kind(first, "PersistentVolume").keys()
    beside = applied(docker("data"), definition=external, after=first, name="blog", namespace="shop")
    assert (of_kind(beside, "PersistentVolumeClaim"), beside.warnings) == ({}, [])


def test_a_second_instance_does_not_get_the_volume_of_the_first():
    first = applied(docker("shop_data"))
    second = applied(docker("shop_data"), after=first, namespace="staging")
    assert not of_kind(second, "PersistentVolume")
    assert "in namespace shop uses that" in second.warnings[0]
    (stored,) = of_kind(first, "PersistentVolume").values()
    stored["status"] = {"phase": "Released"}
    assert volume_of(applied(docker("shop_data"), after=first, namespace="staging"))


def test_a_storage_class_asks_for_a_new_volume():
    translation = applied(docker("shop_data"), definition={"x-windlass": {"storage_class": "fast"}})
    assert not of_kind(translation, "PersistentVolume")
    assert "starts empty, without the Docker volume shop_data" in translation.warnings[0]


def test_an_existing_claim_keeps_its_meaning_and_may_run_beside_compose():
    first = applied(None)
    of_kind(first, "PersistentVolumeClaim")["data"]["spec"]["volumeName"] = "pvc-1"
    again = applied(docker("shop_data", containers=[replace(RUNNING, written=["shop_data"])]), after=first)
    assert again.manifests == applied(None).manifests
    assert "the Docker volume shop_data is not used" in again.warnings[0]


def test_a_moved_claim_keeps_its_new_volume():
    first = applied(docker("shop_data"))
    of_kind(first, "PersistentVolumeClaim")["data"]["spec"]["volumeName"] = "pvc-1"
    again = applied(docker("shop_data"), after=first)
    assert of_kind(again, "PersistentVolumeClaim")["data"]["spec"]["volumeName"] == "pvc-1"
    assert not of_kind(again, "PersistentVolume")
    assert "the Docker volume shop_data is not used" in again.warnings[0]
    assert applied(docker(), after=first).warnings == []


def test_an_interrupted_apply_is_completed():
    first = applied(docker("shop_data"))
    for missing in ("PersistentVolume", "PersistentVolumeClaim"):
        partial = replace(first, manifests=[found for found in first.manifests if found["kind"] != missing])
        assert applied(docker("shop_data"), after=partial).manifests == first.manifests


def test_a_vanished_volume_is_an_error():
    with pytest.raises(TranslationError, match="Docker no longer has the volume shop_data; restore a backup"):
        applied(docker(), after=applied(docker("shop_data")))


def test_other_runtimes_cannot_protect_a_volume():
    (warning,) = applied(docker("shop_data", node=node(runtime="process://1"))).warnings
    assert "`docker volume prune`" in warning


def test_a_silent_docker_is_reported():
    warnings = "\n".join(applied(Docker(node(), read_problem="it is stopped"), ["data:/data", "/srv/a:/a"]).warnings)
    assert "these claims start empty, because it is stopped: data (for shop_data)" in warnings
    assert "make sure that Docker Compose no longer runs the project: it is stopped" in warnings
    assert applied(docker("shop_data", read_problem="there is a second daemon")).warnings == []


STOP, UPDATE = "docker compose -p shop stop", "docker update --restart=no shop-db-1"


@pytest.mark.parametrize(
    ("container", "command"),
    [
        (replace(RUNNING, written=["shop_data"]), STOP),
        (replace(RUNNING, written=["/srv"]), STOP),
        (replace(RUNNING, written=["/srv/files/db"]), STOP),
        (replace(RUNNING, ports=["8080/tcp"]), STOP),
        (replace(RUNNING, written=["shop_data"], is_one_off=True), "docker stop shop-db-1"),
        (replace(RUNNING, written=["shop_data"], starts_at_boot=True), f"{STOP} && {UPDATE}"),
        (replace(STOPPED, written=["shop_data"], starts_at_boot=True), UPDATE),
        (replace(STOPPED, written=["shop_data"], ports=["8080/tcp"]), ""),
        (replace(RUNNING, written=["other", "/srv/files2", "/run/a"], ports=["8080/udp"], starts_at_boot=True), ""),
    ],
)
def test_compose_must_have_stopped(container, command):
    facts, mounts = docker("shop_data", containers=[container]), ["data:/data", "/srv/files:/files", "/run/a:/a"]
    if command:
        with pytest.raises(TranslationError, match=f"first run `{command}`"):
            applied(facts, mounts, ports=["8080:80"])
    else:
        assert volume_of(applied(facts, mounts, ports=["8080:80", "81"]))


def test_the_advice_keeps_all_of_composes_containers_from_returning_at_a_boot():
    database = replace(STOPPED, written=["shop_data"], starts_at_boot=True)
    worker = replace(STOPPED, name="shop-worker-1", starts_at_boot=True)
    with pytest.raises(TranslationError, match=f"first run `{UPDATE} shop-worker-1`"):
        applied(docker("shop_data", containers=[database, worker]), ["data:/data"])


def test_a_volume_with_options_counts_as_shared():
    facts = docker(containers=[replace(RUNNING, written=["shop_data"])])
    with pytest.raises(TranslationError, match=STOP):
        applied(facts, definition={"driver_opts": {"type": "none", "o": "bind", "device": "/srv/data"}})
