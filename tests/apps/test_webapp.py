"""examples/webapp, deployed from its manifests, under traffic. The tests run in order on one cluster."""

import json
import shutil

import pytest
import yaml

from tests.apps.guide import ROOT
from tests.support.traffic import HOST, Traffic
from tests.support.website import PROCESSES, Website, other_application, wait_reloaded

pytestmark = [pytest.mark.docker, pytest.mark.kubectl, pytest.mark.nginx, pytest.mark.nginx_lua, pytest.mark.pebble]
TRAEFIK = ROOT / "build/apps/traefik/bin/traefik"
DRAIN_SECONDS = 65
"""A reloaded nginx usually keeps its old connections for 60 seconds, so a cut can come this late."""


@pytest.fixture(scope="module")
def site(cluster, guide, authority):
    guide.build("postgres:17", 'CMD ["start-postgres"]', "STOPSIGNAL SIGINT")
    assert "My first note" in guide.follow("Deploy with manifests instead")
    cluster.create("default", *other_application("webapp:1", "python -m http.server 8000"))
    cluster.wait_rolled_out("default", "other")
    wait_reloaded(cluster)
    with Traffic(authority.root()) as traffic:
        yield Website(cluster, traffic)


def sql(site, statement):
    command = ("psql", "--username=webapp", "--tuples-only", "--no-align", f"--command={statement}")
    return site.cluster.kubectl("exec", "database-0", "--", *command).split()


def stored_notes(site):
    return {int(number) for number in sql(site, "SELECT id FROM notes WHERE text = 'a note'")}


def version(guide):
    return json.loads(guide.run(f"curl --fail https://{HOST}/"))["version"]


def test_another_applications_rollout(site):
    with site.undisturbed_by("another application's rollout"):
        site.roll_out("other")


def test_windlass_restart(site):
    with site.undisturbed_by("windlass restart"):
        site.windlass("restart")


@pytest.mark.parametrize("name", PROCESSES)
def test_a_process_is_killed(site, name):
    with site.undisturbed_by(f"SIGKILL of {name}"):
        site.kill(name)


def test_the_runtimes_daemon_is_killed(site):
    """Windlass runs a containerd of its own. With another runtime, the previous test has killed every process."""
    daemons = site.processes().keys() - PROCESSES
    assert [name.partition("-")[0] for name in daemons] == ["containerd"] * (site.cluster.runtime == "containerd")
    for name in daemons:
        with site.undisturbed_by(f"SIGKILL of {name}"):
            site.kill(name)


def test_scaling_up(site):
    with site.undisturbed_by("scaling up"):
        site.cluster.kubectl("scale", "deployment/webapp", "--replicas=3")
    assert len(site.pods("webapp")) == 3


def test_autoscaling(site):
    with site.undisturbed_by("autoscaling"):
        site.cluster.kubectl("autoscale", "deployment/webapp", "--max=4", "--min=3", "--cpu-percent=1")
        site.cluster.wait(lambda: len(site.pods("webapp")) == 4)
        site.cluster.kubectl("delete", "hpa", "webapp")


def test_certificate_renewal(site):
    """The certificate is short-lived. If its renewal fell into an earlier test, that test has checked the traffic."""
    with site.undisturbed_by("a certificate renewal"):
        site.cluster.wait(lambda: site.traffic.certificate() != site.first_certificate)


def test_streams_are_not_cut_later(site):
    with site.undisturbed_by("the minute after the renewal"):
        site.traffic.wait_for_exchanges(DRAIN_SECONDS)  # the event streams get one event a second


def test_scaling_down(site):
    with site.undisturbed_by("scaling down", replaces_pods=True):
        site.cluster.kubectl("scale", "deployment/webapp", "--replicas=2")
    assert len(site.pods("webapp")) == 2


def test_update_with_a_migration(site, guide):
    (guide.folder / "app/migrations/002_author.sql").write_text("ALTER TABLE notes ADD COLUMN author text;")
    with site.undisturbed_by("a rolling update", replaces_pods=True):
        guide.follow("Update with manifests")
    assert version(guide) == "2"
    assert sql(site, "SELECT name FROM migrations ORDER BY name") == ["001_notes.sql", "002_author.sql"]


def test_rollback(site, guide):
    with site.undisturbed_by("a rollback", replaces_pods=True):
        site.cluster.kubectl("rollout", "undo", "deployment/webapp")
    assert version(guide) == "1"


def test_backup_and_restore(site, guide):
    before_backup = set(site.traffic.accepted_notes)
    with site.undisturbed_by("a database backup"):
        guide.run("kubectl exec database-0 -- pg_dump --username=webapp --format=custom > webapp.dump")
    site.traffic.stop()
    accepted = set(site.traffic.accepted_notes)
    assert stored_notes(site) == accepted, "a POST was lost, or was sent to the application twice"
    restore = "pg_restore --username=webapp --dbname=webapp --clean --if-exists --single-transaction"
    guide.run(f"kubectl exec -i database-0 -- {restore} < webapp.dump")
    assert before_backup <= stored_notes(site) < accepted


def test_the_notes_outlive_the_database_pod_and_the_cluster(site, guide):
    site.traffic.stop()
    notes = guide.run(f"curl --fail https://{HOST}/notes")
    site.cluster.kubectl("delete", "pod", "database-0")
    site.windlass("down")
    site.windlass("up")
    assert guide.run(f"curl --fail --retry 100 --retry-delay 1 --retry-all-errors https://{HOST}/notes") == notes


def gateway_definition(kind, plural):
    """Return a definition without a schema. The Gateway API's own are in no package."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"served": True, "schema": schema, "subresources": {"status": {}}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": f"{plural}.gateway.networking.k8s.io",
            "annotations": {"api-approved.kubernetes.io": "unapproved, for a test"},
        },
        "spec": {
            "group": "gateway.networking.k8s.io",
            "scope": "Cluster" if kind == "GatewayClass" else "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": name, "storage": name == "v1", **version} for name in ("v1", "v1beta1")],
        },
    }


@pytest.mark.usefixtures("site")
def test_the_gateway_api_with_traefik(guide):
    plurals = {"GatewayClass": "gatewayclasses", "BackendTLSPolicy": "backendtlspolicies"}
    plurals |= {
        kind: f"{kind.lower()}s" for kind in ("Gateway", "HTTPRoute", "GRPCRoute", "TLSRoute", "ReferenceGrant")
    }
    definitions = [gateway_definition(kind, plural) for kind, plural in plurals.items()]
    (guide.folder.parent / "standard-install.yaml").write_text(yaml.safe_dump_all(definitions))
    shutil.copy(TRAEFIK, guide.folder / "traefik")
    guide.build("traefik:v3.7", "COPY traefik /", 'ENTRYPOINT ["/traefik"]')
    assert "Notice board" in guide.follow("Use the Gateway API")
