"""The manifests keep the meaning of a Compose file."""

import base64
import json

import pytest

from tests.support.compose import model_of, of_kind, translated
from windlass import WindlassError
from windlass_admission.pod_security.standards import violations
from windlass_compose.translation import TranslationError, translate
from windlass_hostagent.pods.config.env import expand
from windlass_kinds.objects.access import service_name_for


def web(directory=None, **keys):
    """Translate one service. Return the translation, its Deployment, its pod's spec and its container."""
    project = {"services": {"web": {"image": "web:1", **keys}}, "volumes": {"data": {}}}
    translation = translated(project, directory) if directory else translated(project)
    deployment = of_kind(translation, "Deployment")["web"]
    pod = deployment["spec"]["template"]["spec"]
    return translation, deployment, pod, pod["containers"][0]


@pytest.mark.parametrize(("user", "is_admitted"), [("1000", True), ("1000:1000", True), ("0", False), ("app", False)])
def test_a_hardened_service_meets_the_level_restricted(user, is_admitted):
    hardened = {"user": user, "cap_drop": ["ALL"], "security_opt": ["no-new-privileges"]}
    _, _, pod, container = web(**hardened, volumes=["data:/data"], ports=["8080:80"], tmpfs=["/tmp"])
    assert (not violations(pod, {}, "restricted")) == is_admitted
    assert container["securityContext"].get("runAsNonRoot", False) == is_admitted


def test_names_that_differ_only_in_punctuation_or_case_stay_distinct():
    names = ["my-db", "my_db", "my.db", "My-DB", "2db", "my-db--address", "x" * 70, "x" * 71]
    project = {
        "services": {name: {"image": "a", "volumes": [f"v{name}:/data"]} for name in names},
        "volumes": {f"v{name}": {} for name in names},
    }
    translation = translated(project)
    identities = [(found["kind"], found["metadata"]["name"]) for found in translation.manifests]
    assert len(set(identities)) == len(identities)
    assert len(of_kind(translation, "Deployment")) == len(of_kind(translation, "PersistentVolumeClaim")) == len(names)


def test_every_name_has_a_service_and_resolves_to_the_pod_itself():
    translation, deployment, _, _ = web(
        container_name="Shop_1", hostname="www", networks={"default": {"aliases": ["a.b"]}}
    )
    services = of_kind(translation, "Service")
    for host in ("web", "shop_1", "www", "a.b"):
        assert services[service_name_for(host)]["metadata"]["annotations"]["windlass.dev/address-from"] in services
    own_names = deployment["spec"]["template"]["metadata"]["annotations"]["windlass.dev/own-names"]
    assert own_names == "Shop_1 a.b shop_1 web www"


def test_a_shared_alias_selects_both_services():
    service = {"image": "a", "networks": {"default": {"aliases": ["pool"]}}}
    translation = translated({"services": {"one": service, "two": dict(service)}})
    selector = of_kind(translation, "Service")["pool"]["spec"]["selector"]
    for deployment in of_kind(translation, "Deployment").values():
        assert selector.items() <= deployment["spec"]["template"]["metadata"]["labels"].items()


def test_dollars_stay_text():
    written, meant = "$$(A) $$$$ $$A $$$$(A)", "$(A) $$ $A $$(A)"
    _, _, _, container = web(command=[written], entrypoint=[written], healthcheck={"test": ["CMD", written]})
    words = [*container["command"], *container["args"], *container["readinessProbe"]["exec"]["command"]]
    assert [expand(word, {"A": "expanded"}) for word in words] == [meant] * 3


@pytest.mark.parametrize(
    ("keys", "command", "args"),
    [
        ({"command": "a b"}, None, ["a", "b"]),
        ({"entrypoint": "a"}, ["a"], None),
        ({"entrypoint": "", "command": "a b"}, ["a", "b"], None),
        ({"entrypoint": [""], "command": "a"}, ["a"], None),
    ],
)
def test_entrypoint_and_command(keys, command, args):
    _, _, _, container = web(**keys)
    assert (container.get("command"), container.get("args")) == (command, args)


def test_values_are_only_in_secrets_and_a_change_replaces_the_pods(tmp_path):
    def revision(variable="hunter1", file="hunter2", config="hunter3", copied="hunter4"):
        (tmp_path / "key").write_text(file)
        (tmp_path / "copied").write_text(copied)
        service = {"image": "a", "environment": {"A": variable}, "secrets": ["key"], "configs": ["conf"]}
        project = {
            "services": {"web": service | {"volumes": ["./copied:/copied:ro"]}},
            "secrets": {"key": {"file": "key"}},
            "configs": {"conf": {"content": config}},
        }
        manifests = translated(project, tmp_path).manifests
        secrets = [found["data"] for found in manifests if found["kind"] == "Secret"]
        stored = [base64.b64decode(value).decode() for data in secrets for value in data.values()]
        assert sorted(stored) == sorted([variable, file, config, copied])
        assert "hunter" not in json.dumps(manifests)
        return json.dumps(manifests[-1]["spec"]["template"])

    assert revision() == revision()
    changed = [revision(**{name: "hunter5"}) for name in ("variable", "file", "config", "copied")]
    assert len({revision(), *changed}) == 5


def test_a_service_without_a_writable_volume_overlaps_with_its_replacement():
    _, deployment, pod, container = web(volumes=["data:/data:ro"], ports=["127.0.0.1:80:80"], stop_grace_period="20s")
    assert deployment["spec"]["strategy"]["rollingUpdate"]["maxUnavailable"] == 0
    assert pod["terminationGracePeriodSeconds"] == 20 + container["lifecycle"]["preStop"]["sleep"]["seconds"]
    assert (pod["enableServiceLinks"], pod["automountServiceAccountToken"]) == (False, False)


@pytest.mark.parametrize("volume", ["data:/data", "/data", "./data:/data", "/srv/data:/data"])
def test_a_writer_never_runs_twice_and_stays_with_its_data(volume):
    translation, deployment, pod, _ = web(volumes=[volume])
    assert deployment["spec"]["strategy"] == {"type": "Recreate"}
    assert "podAntiAffinity" in pod["affinity"]
    (claim,) = of_kind(translation, "PersistentVolumeClaim")
    assert {"claimName": claim} in [found.get("persistentVolumeClaim") for found in pod["volumes"]]


def test_services_that_share_volumes_in_a_chain_run_on_one_node():
    uses = {"a": ["one:/1"], "b": ["two:/2"], "both": ["one:/1", "two:/2"], "apart": ["three:/3"]}
    services = {name: {"image": "a", "volumes": volumes} for name, volumes in uses.items()}
    translation = translated({"services": services, "volumes": {"one": {}, "two": {}, "three": {}}})
    pods = {name: found["spec"]["template"]["spec"] for name, found in of_kind(translation, "Deployment").items()}
    assert {name for name, pod in pods.items() if "podAffinity" in pod["affinity"]} == {"a", "b", "both"}


def test_a_loopback_port_is_neither_balanced_nor_open_to_other_networks():
    translation, _, _, _ = web(ports=["127.0.0.1:5432:5432", "8080:80"])
    balanced = [
        found for found in of_kind(translation, "Service").values() if found["spec"].get("type") == "LoadBalancer"
    ]
    assert [port["port"] for found in balanced for port in found["spec"]["ports"]] == [8080]
    rules = of_kind(translation, "NetworkPolicy")["web"]["spec"]["ingress"]
    assert [rule for rule in rules if "from" not in rule] == [{"ports": [{"port": 80, "protocol": "TCP"}]}]


def test_a_service_that_was_not_pruned_no_longer_leads_to_the_pods():
    before, _, _, _ = web(ports=["5432:5432", "90"], **{"x-windlass": {"host": "a.example.com", "port": 80}})
    after, deployment, _, _ = web(ports=["127.0.0.1:5432:5432"])
    left = of_kind(before, "Service").keys() - of_kind(after, "Service").keys()
    assert left == {"web--node-ports", "web--http"}
    labels = deployment["spec"]["template"]["metadata"]["labels"]
    assert not any(of_kind(before, "Service")[name]["spec"]["selector"].items() <= labels.items() for name in left)


def test_only_a_service_without_an_outer_network_loses_its_egress():
    services = {
        "db": {"image": "a", "networks": ["inner"], "ports": ["1:1"]},
        "api": {"image": "a", "networks": ["inner", "default"]},
        "alone": {"image": "a", "network_mode": "none"},
    }
    translation = translated({"services": services, "networks": {"inner": {"internal": True}}})
    specs = {name: found["spec"] for name, found in of_kind(translation, "NetworkPolicy").items()}
    assert {name for name, spec in specs.items() if "Egress" in spec["policyTypes"]} == {"db", "alone"}
    assert specs["alone"].keys() == {"podSelector", "policyTypes"}
    templates = {name: found["spec"]["template"] for name, found in of_kind(translation, "Deployment").items()}
    marks = {
        name: found["metadata"]["annotations"].get("windlass.dev/loopback-only") for name, found in templates.items()
    }
    assert marks == {"db": None, "api": None, "alone": "true"}
    assert "db--published" not in of_kind(translation, "Service")


def test_a_host_name_gets_an_ingress_with_a_certificate():
    translation, _, _, container = web(expose=[8000], **{"x-windlass": {"host": "Shop.example.com"}})
    ingress = of_kind(translation, "Ingress")["web"]
    backend = ingress["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]
    assert ingress["metadata"]["annotations"]["windlass.dev/tls-acme"] == "true"
    assert ingress["spec"]["tls"][0]["hosts"] == ["shop.example.com"]
    assert (
        of_kind(translation, "Service")[backend["name"]]["spec"]["ports"][0]["port"]
        == backend["port"]["number"]
        == 8000
    )
    assert container["startupProbe"]["tcpSocket"] == {"port": 8000}


def test_a_limit_reserves_nothing():
    _, _, _, container = web(mem_limit="1g", cpus=1.1)
    assert container["resources"] == {
        "limits": {"cpu": "1100m", "memory": "1Gi"},
        "requests": {"cpu": "0", "memory": "0"},
    }


@pytest.mark.parametrize(
    ("keys", "kind"),
    [
        ({}, "Deployment"),
        ({"restart": "no"}, "Deployment"),
        ({"restart": "no", "expose": [80]}, "Deployment"),
        ({"deploy": {"mode": "replicated-job"}}, "Job"),
        ({"deploy": {"mode": "global"}}, "DaemonSet"),
    ],
)
def test_kind(keys, kind):
    assert translated({"services": {"web": {"image": "a", **keys}}}).manifests[-1]["kind"] == kind


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"entrypoint": ""}, "services.web.entrypoint: an empty entrypoint needs"),
        ({"network_mode": "container:other"}, "services.web.network_mode: "),
        ({"x-windlass": "a.example.com"}, "services.web.x-windlass: it must be a mapping"),
        ({"x-windlass": {"hots": "a.example.com"}}, "services.web.x-windlass.hots: "),
        ({"x-windlass": {"host": "a.example.com"}}, "services.web.x-windlass.port: set it"),
        (
            {"x-windlass": {"host": "a.example.com", "port": "http"}},
            "services.web.x-windlass.port: it must be a number",
        ),
        (
            {"x-windlass": {"host": "https://a", "port": 80}},
            "services.web.x-windlass.host: 'https://a' is not a DNS name",
        ),
        ({"x-windlass": {1: 2}}, "services.web.x-windlass.1: |string"),
    ],
)
def test_a_rejection_names_the_key(keys, message, tmp_path):
    with pytest.raises(WindlassError, match=message):
        web(tmp_path, **keys)


def test_without_a_reader_a_local_value_is_rejected():
    project = {"services": {"web": {"image": "a", "secrets": ["key"]}}, "secrets": {"key": {"environment": "HOME"}}}
    with pytest.raises(TranslationError, match=r"secrets\.key\.environment: .* run `windlass apply -f FILE`"):
        translate(model_of(project))


def test_a_small_file_cannot_become_huge_manifests():
    services = {f"s{number}": {"image": "a", "configs": ["large"]} for number in range(200)}
    with pytest.raises(TranslationError, match="exceed 16 MiB"):
        translated({"services": services, "configs": {"large": {"content": "x" * 100_000}}})
