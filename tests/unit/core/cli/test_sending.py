"""Only a server without the manifests endpoint gets the objects one by one."""

from unittest.mock import AsyncMock

import pytest

from windlass import ForbiddenError
from windlass.cli.submission import Submission
from windlass.cli.toolkit import sending

FILES = {"app.yaml": b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: mine}\n"}


@pytest.mark.windlass(nodes=0, scheduler=False, controllers=[])
def test_a_request_that_the_endpoint_denies_is_not_sent_again(windlass_cluster, monkeypatch):
    monkeypatch.setattr(sending, "apply_manifests", AsyncMock(side_effect=ForbiddenError("denied")))
    sender = sending.Sender(Submission(FILES, None), "", "default", dry_run=False)
    with pytest.raises(ForbiddenError, match="denied"):
        windlass_cluster.run(lambda client: sender.apply(client, force=False, field_manager="", include_object=False))
    assert windlass_cluster.list("configmaps") == []
