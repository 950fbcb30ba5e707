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
from windlass_hostagent.pods.pull_records import PullRecords

LOGIN = RegistryAuth("me", "hunter2")


@pytest.mark.parametrize(("is_verifying", "phase"), [(True, "Pending"), (False, "Running")])
async def test_only_pods_with_a_login_share_a_private_image(boxes, tmp_path, is_verifying, phase):
    node = boxes()
    node.context.images.records = PullRecords(node.runtime, tmp_path) if is_verifying else None
    pull = node.runtime.pull_image
    logins = []

    async def pull_private(image, auth):
        if auth is None:
            raise RuntimeDriverError("unauthorized", reason="ErrImagePull")
        logins.append(auth.username)
        return await pull(image)

    node.runtime.pull_image = pull_private
    config = json.dumps({"auths": {"docker.io": {"username": "me", "password": "hunter2"}}})
    data = {".dockerconfigjson": base64.b64encode(config.encode()).decode()}
    node.api.put(SECRETS, {"metadata": {"name": "login", "namespace": "default"}, "data": data})
    await node.start()
    phases = []
    for name, secrets in (("first", [{"name": "login"}]), ("second", [{"name": "login"}]), ("other", [])):
        node.api.put(PODS, make_pod(name, uid=name, imagePullSecrets=secrets))
        await node.advance(2)
        phases.append(node.api.stored("pods", name)["status"]["phase"])
    assert phases == ["Running", "Running", phase]
    assert logins == ["me"]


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
