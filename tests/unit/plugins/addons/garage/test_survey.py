import pytest

from windlass_garage.admin import GarageError
from windlass_garage.survey import MAX_EXAMINED_BLOCKS, take_survey

POD = {"spec": {"nodeName": "a"}, "status": {"containerStatuses": [{}]}}


class FailedBlocks:
    """A server that has failed to fetch one block of each file. A file is given by its state."""

    pod = POD

    def __init__(self, files):
        self._files = files

    async def call_local(self, endpoint, body=None):
        if endpoint == "GetNodeInfo":
            return {"nodeId": "a"}
        if endpoint == "ListBlockErrors":
            return [{"blockHash": key, "refcount": state != "collected"} for key, state in enumerate(self._files)]
        key = body["blockHash"]
        link = {"object": {"bucketId": "bucket", "key": key}}
        return {"versions": [{"versionId": key, "versionDeleted": self._files[key] == "deleted", "backlink": link}]}

    async def call(self, endpoint, key=None, **_):
        if endpoint != "InspectObject":
            node = {"id": "a", "isUp": True, "draining": False, "dataPartition": {"total": 2, "available": 1}}
            former = {"id": "b", "isUp": False, "draining": True}
            return {"layoutVersion": 1, "nodes": [node, former]}
        state = self._files[key]
        if state in ("NoSuchKey", "ServiceUnavailable"):
            raise GarageError("failed", state)
        return {"versions": [{"uuid": key, "uploading": state == "uploading", "aborted": state == "aborted"}]}


@pytest.mark.parametrize(
    ("files", "lacks_blocks"),
    [
        ([], False),
        (["closed"], True),
        (["uploading", "aborted", "deleted", "collected", "NoSuchKey"], False),
        (["ServiceUnavailable"], True),
        (["uploading"] * (MAX_EXAMINED_BLOCKS - 1) + ["closed"], True),
        (["uploading"] * MAX_EXAMINED_BLOCKS + ["closed"], True),
        (["uploading"] * MAX_EXAMINED_BLOCKS + ["collected"], False),
    ],
)
async def test_a_server_lacks_blocks_unless_no_closed_file_can_need_them(files, lacks_blocks):
    [server] = await take_survey([FailedBlocks(files)])
    assert server.lacks_blocks is lacks_blocks


async def test_a_former_member_that_is_down_is_draining_and_not_connected():
    [server] = await take_survey([FailedBlocks([])])
    assert (server.connected, server.draining) == ({"a"}, {"b"})
