"""What a move into another StorageClass warns of."""

import pytest

from windlass_backups.storage_classes import loses_file_modes


@pytest.mark.parametrize(
    ("url", "loses"), [("s3://b", True), ("sftp://u@h", True), ("nfs://h/e", False), ("/m", False)]
)
def test_only_classes_behind_rclone_lose_owners_and_modes(url, loses):
    assert loses_file_modes({"provisioner": "windlass.dev/remote", "parameters": {"url": url}}) is loses
    assert not loses_file_modes({"provisioner": "example.com/other", "parameters": {"url": url}})
