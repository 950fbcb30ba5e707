"""The examples are other people's distributions: installed by pip, they pass their own tests, and replace every part."""

import json
import re
import shutil
import subprocess
import tomllib
from pathlib import Path

import pytest

from tests.support.repository import ROOT
from tests.support.waiting import wait_until
from windlass.testing.netns import private_network

EXAMPLES = ROOT / "examples/plugins"
OURS = ("windlass-runtime-docker", "windlass-runtime-process", "windlass-runtime-hollow", "windlass-network-bridge",
        "windlass-storage")  # fmt: skip
THEIRS = {
    "cost-aware": "scheduler_plugins/CostAware",
    "chroot-runtime": "runtimes/chroot-runtime",
    "macvlan-network": "network_drivers/macvlan-network",
    "sqlite-volumes": "volume_drivers/sqlite-volumes",
    "websites": "controllers/websites",
}
POD = {"apiVersion": "v1", "kind": "Pod"}
CLASS = {
    "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "sqlite"},
    "provisioner": "sqlite.example.com", "volumeBindingMode": "WaitForFirstConsumer",
}  # fmt: skip
CLAIM = {
    "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
    "spec": {"storageClassName": "sqlite", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
}  # fmt: skip
SITE = {
    "apiVersion": "example.org/v1", "kind": "Website", "metadata": {"name": "blog"},
    "spec": {"host": "blog.example.org", "image": "busybox:local"},
}  # fmt: skip
ACCOUNT = {
    "apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}, "automountServiceAccountToken": False,
}  # fmt: skip
"""Its tokens would come in projected volumes, which nobody here mounts."""
INSTALL = "windlass plugins install"
"""The one command of the recipe that is not run: the fixture `examples` has installed copies."""
WAIT = ("wait", "--timeout=120s")


@pytest.fixture(scope="module")
def examples(environment, build_wheels, tmp_path_factory):
    """Install copies of all: a build leaves directories behind."""
    root = tmp_path_factory.mktemp("examples")
    left_out = shutil.ignore_patterns("__pycache__", "*.egg-info", "build")
    sources = [
        Path(shutil.copytree(path.parent, root / path.parent.name, ignore=left_out))
        for path in sorted(EXAMPLES.parent.glob("**/pyproject.toml"))
    ]
    environment.install(*build_wheels(*sources))
    return sources


@pytest.mark.long
def test_all_load_and_pass_their_own_tests(environment, examples):
    assert len(examples) >= 8
    assert "nothing wrong" in environment.run("windlass", "plugins", "check").stdout
    # tests/conformance/runtime/test_executors.py runs the suite of oci-runtime.
    assert "failed" not in environment.test(*(example for example in examples if example.name != "oci-runtime"))
    # That run has used the first one's settings, so the others must have the same.
    settings = [tomllib.loads((one / "pyproject.toml").read_text())["tool"].get("pytest") for one in examples]
    assert settings == [settings[0]] * len(examples)


def image(root):
    """Make a directory that the chroot runtime takes for an image: a web server."""
    (root / "bin").mkdir(parents=True)
    (root / "www").mkdir()
    shutil.copy(shutil.which("busybox"), root / "bin/busybox")
    for name in ("sh", "cat", "echo", "sleep"):
        (root / "bin" / name).symlink_to("busybox")
    (root / "www/index.html").write_text("served by third-party plugins")
    (root / "entrypoint").write_text("#!/bin/sh\nexec busybox httpd -f -p 80 -h /www\n")
    (root / "entrypoint").chmod(0o755)
    return root


def using_the_claim(name, script):
    """Return a pod that runs a script with the volume in /data, once."""
    mount = {"name": "data", "mountPath": "/data"}
    container = {"name": "main", "image": "busybox:local", "command": ["sh", "-c", script], "volumeMounts": [mount]}
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    return {**POD, "metadata": {"name": name}, "spec": {
        "containers": [container], "volumes": [volume], "restartPolicy": "Never",
    }}  # fmt: skip


@pytest.mark.root
@pytest.mark.kubectl
@pytest.mark.busybox
@pytest.mark.usefixtures("examples")
@pytest.mark.long
def test_all_five_families_replaced_at_once(environment, tmp_path):
    """Our own runtimes, network and volumes are blocked, and the cluster works; `plugins list` tells who does what."""
    config, places = tmp_path / "windlass.toml", {"WINDLASS_DATA_DIR": str(tmp_path / "data")}
    config.write_text(
        f"[plugins]\nblocked = {json.dumps(OURS)}\nallowed = {json.dumps([*THEIRS])}\n"
        f'[plugins.config.chroot-runtime.images]\n"busybox:local" = "{image(tmp_path / "image")}"\n'
        "[plugins.config.cost-aware.cents_per_core_hour]\nspot = 1.3\n"
    )

    def run(*command, **options):
        return environment.run(*command, **places, **options).stdout

    def kubectl(*arguments):
        return run("kubectl", f"--kubeconfig={tmp_path}/data/admin.kubeconfig", *arguments)

    def apply(*objects):
        (tmp_path / "objects.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        kubectl("apply", "-f", tmp_path / "objects.json")

    with private_network():
        for command in (
            "link add wire0 type veth peer name wire1", "link set wire0 up", "link set wire1 up",
            "address add 192.0.2.1/24 dev wire0", "route add default dev wire0",
        ):  # fmt: skip
            subprocess.run(["ip", *command.split()], check=True)
        try:
            chosen = ("--runtime", "chroot-runtime", "--network", "macvlan-network")
            run("windlass", "up", *chosen, "--store", "memory", "--node-name", "node1", "--config", config)
            kubectl("label", "node", "node1", "node.kubernetes.io/instance-type=spot")
            kubectl(*WAIT, "--for=create", "serviceaccount/default")  # or its controller creates it during `apply`
            apply(ACCOUNT)
            wait_until(lambda: "websites" in kubectl("api-resources", "--api-group=example.org"))
            apply(CLASS, CLAIM, SITE, using_the_claim("writer", "echo kept > /data/greeting"))
            kubectl(*WAIT, "--for=jsonpath={.status.phase}=Succeeded", "pod/writer")
            apply(using_the_claim("reader", "cat /data/greeting"))
            kubectl(*WAIT, "--for=jsonpath={.status.phase}=Succeeded", "pod/reader")
            assert kubectl("logs", "reader") == "kept\n"
            kubectl(*WAIT, "--for=jsonpath={.status.url}=http://blog.example.org/", "website/blog")
            kubectl("rollout", "status", "deployment/blog", "--timeout=120s")
            shown = "jsonpath={.items[0].metadata.name} {.items[0].status.podIP}"
            server, address = kubectl("get", "pods", "-l", "example.org/website=blog", "-o", shown).split()
            fetch = ("timeout", "30", "busybox", "wget", "-qO-", f"http://{address}/")
            assert wait_until(lambda: run(*fetch, check=False)) == "served by third-party plugins"
            assert "CostAware" in run("windlass", "explain", "pod", server, "--config", config)
            listed = json.loads(run("windlass", "plugins", "list", "-o", "json", "--config", config))
        finally:
            run("windlass", "down", "--purge", "--yes", "--grace=0", check=False)
    status = {plugin["metadata"]["name"]: plugin["status"] for plugin in listed}
    in_use = dict(driver.split("/") for one in status.values() for driver in one["inUse"])
    assert (in_use["runtimes"], in_use["network_drivers"]) == ("chroot-runtime", "macvlan-network")
    assert in_use["service_proxies"] in ("nftables", "userspace")
    assert {status[name]["state"] for name in OURS} == {"blocked"}
    assert {name: driver in status[name]["drivers"] for name, driver in THEIRS.items()} == dict.fromkeys(THEIRS, True)


@pytest.mark.root
@pytest.mark.kubectl
@pytest.mark.busybox
@pytest.mark.nginx
@pytest.mark.usefixtures("examples")
@pytest.mark.long
def test_the_recipe_for_all_at_once_works_as_it_is_written(environment, tmp_path):
    """On two hosts and with admission; the page goes by a Service's name into a volume, and by the Ingress to us."""
    blocks = re.findall(r"^```sh\n(.*?)^```$", (EXAMPLES / "README.md").read_text(), re.MULTILINE | re.DOTALL)
    script = "set -e\n" + "".join(blocks).replace(INSTALL, "ls -d").replace("--purge", "--purge --yes --grace=0")
    places = {"WINDLASS_DATA_DIR": str(tmp_path / "data"), "TMPDIR": str(tmp_path)}
    with private_network():
        try:
            done = environment.run("bash", "-c", script, cwd=EXAMPLES, **places)
        finally:
            environment.run("windlass", "down", "--purge", "--yes", "--grace=0", check=False, **places)
    assert done.stdout.count("served by third-party plugins") == 2
    assert "requires the label 'team'" in done.stderr
    for line in (
        r"runtimes/chroot-runtime +chroot-runtime +node1, node2",
        r"network_drivers/macvlan-network +macvlan-network +node1, node2",
        r"pod/blog-\S+ +1/1 +Running .* 10\.244\.\d+\.\d+ +node2 ",
        *(rf"{name} .* loaded .*{driver}" for name, driver in THEIRS.items()),
    ):
        assert re.search(f"^{line}", done.stdout, re.MULTILINE), line
