"""An image that was pulled with a Secret is only for pods that have access to it."""

import asyncio
import base64
import json
from dataclasses import replace

import pytest

from tests.support.agent import make_pod
from windlass.apis.resources import PODS, SECRETS
from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass_hostagent.pods import pull_records
from windlass_hostagent.pods.pull_records import PullRecords

LOGIN = RegistryAuth("me", "hunter2")


class Registry:
    """Serves its images only to `LOGIN`, and only while it is up."""

    def __init__(self, node):
        self.logins = []
        self.is_up = True
        self._pull = node.runtime.pull_image
        node.runtime.pull_image = self.pull
        config = json.dumps({"auths": {"docker.io": {"username": "me", "password": "hunter2"}}})
        data = {".dockerconfigjson": base64.b64encode(config.encode()).decode()}
        node.api.put(SECRETS, {"metadata": {"name": "login", "namespace": "default"}, "data": data})

    async def pull(self, image, auth):
        if not self.is_up or auth is None:
            raise RuntimeDriverError("unauthorized" if self.is_up else "no route to host", reason="ErrImagePull")
        self.logins.append(auth.username)
        return await self._pull(image)


async def status_of_new_pod(node, name, *secrets, policy="IfNotPresent"):
    pod = make_pod(name, uid=name, imagePullSecrets=[{"name": secret} for secret in secrets])
    pod["spec"]["containers"][0]["imagePullPolicy"] = policy
    node.api.put(PODS, pod)
    await node.advance(2)
    return node.api.stored("pods", name)["status"]


async def test_only_pods_with_a_login_share_a_private_image(boxes):
    node = boxes()
    registry = Registry(node)
    await node.start()
    assert (await status_of_new_pod(node, "first", "login"))["phase"] == "Running"
    registry.is_up = False
    assert (await status_of_new_pod(node, "second", "login"))["phase"] == "Running"
    for registry.is_up, policy in ((False, "IfNotPresent"), (True, "IfNotPresent"), (True, "Never")):
        status = await status_of_new_pod(node, f"other-{registry.is_up}-{policy}".lower(), policy=policy)
        assert "a Secret that this pod lacks" in status["containerStatuses"][0]["state"]["waiting"]["message"]
    assert registry.logins == ["me"]


async def test_many_jobs_do_not_displace_the_grants_of_a_running_pod_and_its_login(boxes, monkeypatch):
    monkeypatch.setattr(pull_records, "MAX_GRANTS", 4)
    node = boxes()
    Registry(node)
    await node.start()
    name = (await status_of_new_pod(node, "server", "login"))["containerStatuses"][0]["image"]
    image = await node.runtime.image_status(name)
    records = node.context.images.records
    for number in range(10):
        await records.grant(name, image, f"job-{number}")
        assert await records.allows(name, image, f"job-{number}")
    assert await records.allows(name, image, "server")
    assert await records.allows(name, image, "new", [LOGIN])
    assert not await records.allows(name, image, "new", [RegistryAuth("me", "guess")])
    assert not await records.allows(name, image, "job-0")


async def test_an_image_that_the_node_already_had_stays_open(boxes, tmp_path):
    runtime = boxes().runtime
    await runtime.pull_image("app:1")
    records = PullRecords(runtime, tmp_path)
    await records.pull("app:1", LOGIN)
    assert await records.allows("app:1", await runtime.image_status("app:1"), "pod")


async def test_an_interrupted_pull_is_protected_until_a_pull_without_a_login_succeeds(boxes, tmp_path):
    runtime = boxes().runtime
    pull = runtime.pull_image
    path = tmp_path / "image-pulls.json"

    async def pull_and_stop(image, _auth):
        await pull(image)
        raise asyncio.CancelledError

    runtime.pull_image = pull_and_stop
    with pytest.raises(asyncio.CancelledError):
        await PullRecords(runtime, tmp_path).pull("app:1", LOGIN)
    runtime.pull_image = pull
    records = PullRecords(runtime, tmp_path)
    image = await runtime.image_status("app:1")
    for name in ("app:1", "docker.io/library/app:1", image.id):
        assert not await records.allows(name, image, "pod")
    assert not await records.allows(image.id, replace(image, repo_tags=(image.id,)), "pod")
    await records.pull("app:1", LOGIN)
    assert await PullRecords(runtime, tmp_path).allows("app:1", image, "pod", [LOGIN])
    assert "hunter2" not in path.read_text()
    await records.pull("app:1", None)
    assert await records.allows("app:1", image, "pod")
