"""The expected values of the unit tests of kubeconfigs and YAML are what kubectl does."""

import asyncio
import json
import subprocess

import pytest

from tests.support.kubeconfigs import CASES, EXEC, NAMED, Site
from tests.support.yaml_forms import FILES
from windlass.client.kubeconfig import Kubeconfig

pytestmark = pytest.mark.kubectl


def kubectl(*arguments):
    return subprocess.run(["kubectl", *arguments], input="", capture_output=True, text=True, check=False)


async def test_kubeconfigs(tmp_path):
    seen = {}
    async with Site(tmp_path).running() as site:
        for name, (cluster, user, _) in CASES.items():
            done = await asyncio.to_thread(kubectl, "--kubeconfig", site.kubeconfig(cluster, user), "get", "--raw", "/")
            seen[name] = None if done.returncode else json.loads(done.stdout)
    assert seen == {name: expected if isinstance(expected, dict) else None for name, (*_, expected) in CASES.items()}


async def test_a_credential_plugin_gets_the_same_request(tmp_path):
    async with Site(tmp_path).running() as site:
        extensions = {"extensions": [{"name": "client.authentication.k8s.io/exec", "extension": {"audience": "a"}}]}
        path = site.kubeconfig(NAMED | extensions, {"exec": EXEC | {"provideClusterInfo": True}})
        Kubeconfig([path]).options.plugin.credential()
        await asyncio.to_thread(kubectl, "--kubeconfig", path, "get", "--raw", "/")
    ours, theirs, *_ = map(json.loads, (tmp_path / "runs").read_text().split())
    assert ours == theirs


def test_yaml(tmp_path):
    for number, text in enumerate(FILES):
        (tmp_path / f"{number:03}.yaml").write_bytes(text.encode())
    done = kubectl("annotate", "--local", "-f", tmp_path, "unused-", "-o", "json")
    objects = json.loads("[" + done.stdout.replace("\n}\n{", "\n},\n{") + "]")
    assert [repr(one["v"]) for one in objects] == [
        repr(json.loads(json.dumps(one, sort_keys=True))) for one in FILES.values()
    ]
