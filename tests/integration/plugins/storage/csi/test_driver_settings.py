"""The CSIDriver's settings for tokens and for a changing volume limit."""

import base64

import pytest

from tests.support.csi_node import NAME
from windlass.plugin.interfaces.volume import VolumeAccess

pytestmark = pytest.mark.root


async def test_tokens_are_passed_as_secrets_on_request(node):
    async def token(*_):
        return "a." + base64.urlsafe_b64encode(b'{"exp": 1}').decode() + ".c", 0

    node.access = VolumeAccess(node.access.fetch, token)
    node.objects["CSIDriver", NAME] = {"spec": {"tokenRequests": [{}], "serviceAccountTokenInSecrets": True}}
    await node.publish(node.request())
    (call,) = node.driver.calls("NodePublishVolume")
    assert [field for field, value in call["arguments"].items() if "serviceAccount.tokens" in str(value)] == ["secrets"]


async def test_a_changed_limit_is_recorded(node):
    node.objects["CSIDriver", NAME] = {"spec": {"nodeAllocatableUpdatePeriodSeconds": 10}}
    node.driver.node["max_volumes_per_node"] = 77
    await node.until(lambda: node.registered[NAME].max_volumes == 77)
