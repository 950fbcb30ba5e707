"""Helm 3 and Helm 4. Helm 4 applies on the server, and waits for objects by the rules of kstatus."""

import json
import os
import subprocess
from functools import partial
from pathlib import Path

import pytest

from tests.apps.addons.rig import APPS

CHART = Path(__file__).with_name("chart")
NAMESPACE = "greeter"
GREETER = '#!/bin/sh\necho "$1" >/tmp/index.html\nexec python3 -m http.server --directory /tmp 8000\n'
ROLLS_BACK = {3: "--atomic", 4: "--rollback-on-failure"}
OPERATION = {3: "Update", 4: "Apply"}


@pytest.fixture(scope="module")
def image(rig):
    rig.import_image("example.com/greeter:1", {"/usr/local/bin/greeter": GREETER}, 'ENTRYPOINT ["greeter"]')


class Release:
    def __init__(self, rig, version):
        self.rig, self.version = rig, version
        self.helm = partial(rig.helm, f"--namespace={NAMESPACE}", version=version)
        self.kubectl = partial(rig.kubectl, f"--namespace={NAMESPACE}")

    def get(self, *arguments):
        return json.loads(self.kubectl("get", *arguments, "--output=json"))

    def greeting(self):
        return self.rig.fetch(self.rig.service_url(NAMESPACE, "greeter", 80)).strip()

    def history(self):
        return [revision["status"] for revision in json.loads(self.helm("history", "greeter", "--output=json"))]


@pytest.mark.docker
@pytest.mark.kubectl
@pytest.mark.usefixtures("image")
@pytest.mark.parametrize("version", [3, 4])
def test_a_release_from_installation_to_removal(rig, version):
    release = Release(rig, version)
    assert release.helm("version", "--short").startswith(f"v{version}.")
    with rig.leaving_nothing():
        install(release)
        rig.restart()
        upgrade(release)
        fail_to_upgrade(release)
        roll_back(release)
        uninstall(release)


def install(release):
    release.helm("install", "greeter", CHART, "--create-namespace", "--wait")
    deployment = release.get("deployment/greeter", "--show-managed-fields")
    assert deployment["status"]["readyReplicas"] >= 1
    assert release.get("daemonset/agent")["status"]["numberReady"] >= 1
    assert release.get("statefulset/store")["status"]["readyReplicas"] == 1
    operations = {entry["manager"]: entry["operation"] for entry in deployment["metadata"]["managedFields"]}
    assert operations["helm"] == OPERATION[release.version]
    assert release.kubectl("logs", "job/pre-install") == "pre-install hello\n"
    assert release.get("greeting/greeter")["spec"] == {"text": "hello", "language": "en"}
    assert release.get("configmap/extra")["data"] == {"nodes": "2", "hasDisruptionBudgets": "true"}
    assert release.greeting() == "hello"
    assert "the Service returned hello" in release.helm("test", "greeter", "--logs")


def upgrade(release):
    password = release.get("secret/greeter")["data"]
    release.helm("upgrade", "greeter", CHART, "--set=greeting=ahoy,hasExtra=false", "--wait")
    assert release.get("secret/greeter")["data"] == password, "`lookup` finds the Secret"
    assert release.kubectl("logs", "job/post-upgrade") == "post-upgrade ahoy\n"
    assert release.get("greeting/greeter")["spec"]["text"] == "ahoy"
    assert release.kubectl("get", "configmap/extra", "--ignore-not-found") == ""
    release.rig.cluster.wait_rolled_out(NAMESPACE, "greeter")
    release.rig.cluster.wait(lambda: release.greeting() == "ahoy")


def fail_to_upgrade(release):
    options = ("--reuse-values", "--set=greeting=broken,isBroken=true", ROLLS_BACK[release.version], "--timeout=30s")
    output = release.helm("upgrade", "greeter", CHART, *options, check=False)
    assert "has been rolled back" in output, output
    assert release.history() == ["superseded", "superseded", "failed", "deployed"]
    assert release.get("greeting/greeter")["spec"]["text"] == "ahoy"
    assert release.greeting() == "ahoy"


def roll_back(release):
    release.helm("rollback", "greeter", 1, "--wait")
    assert release.get("configmap/extra")["data"]["nodes"] == "2"
    release.rig.cluster.wait(lambda: release.greeting() == "hello")


def uninstall(release):
    release.helm("uninstall", "greeter", "--wait")
    assert release.kubectl("logs", "job/pre-delete") == "pre-delete hello\n"
    kinds = "deployments,daemonsets,statefulsets,services,secrets,greetings,pvc,pdb"
    assert release.kubectl("get", kinds, "--output=name") == ""
    # Helm leaves the hooks, the namespace and the CRDs.
    release.kubectl("delete", "namespace", NAMESPACE)
    release.kubectl("delete", "--filename", CHART / "crds")


@pytest.mark.parametrize("version", [3, 4])
def test_the_test_kit_completes_the_hooks_and_tests_of_a_chart(windlass_cluster_factory, tmp_path, version):
    cluster = windlass_cluster_factory(complete_jobs=True)
    environment = {**os.environ, "HELM_CACHE_HOME": str(tmp_path / "cache")}
    for arguments in (["install", "greeter", CHART, "--wait"], ["test", "greeter"]):
        command = [APPS / f"helm{version}/bin/helm", *arguments, "--timeout=120s"]
        subprocess.run(command, env=environment, check=True)
    assert cluster.get("jobs", "pre-install")["status"]["succeeded"] == 1
    assert cluster.get("pods", "smoke")["status"]["phase"] == "Succeeded"
    assert cluster.get("deployments", "greeter")["status"]["readyReplicas"] >= 1
