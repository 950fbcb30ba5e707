"""What a backup reports if its temporary objects are denied."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PODS
from windlass.errors import ForbiddenError
from windlass.plugin.node_workers import holder_pod_spec
from windlass_backups.controllers.obstacles import FailedError
from windlass_backups.controllers.temporaries import create

BACKUP = {
    "apiVersion": "backup.windlass.dev/v1",
    "kind": "VolumeBackup",
    "metadata": {"name": "one", "namespace": "default", "uid": "1"},
    "spec": {"claimName": "data"},
}


@pytest.mark.parametrize(
    ("resource", "spec", "message"),
    [
        (PODS, holder_pod_spec("data"), r"not allowed\. .* exempt none\.invalid/holder$"),
        (PERSISTENTVOLUMECLAIMS, {}, "not allowed$"),
    ],
)
async def test_only_a_denied_holder_names_the_released_image(resource, spec, message):
    client = SimpleNamespace(create=AsyncMock(side_effect=ForbiddenError("not allowed")))
    with pytest.raises(FailedError, match=message):
        await create(SimpleNamespace(client=client), BACKUP, resource, {"spec": spec})
