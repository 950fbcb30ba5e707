"""A host path that a restore has marked as lost."""

import json


async def test_a_lost_path_is_not_created(box, pod, tmp_path):
    path = tmp_path / "lost"
    web = pod({"hostPath": {"path": str(path)}})
    web["metadata"]["annotations"] = {"windlass.dev/lost-paths": json.dumps([str(path)])}
    assert not (await box.mount(web)).ready
    assert not path.exists()
    path.touch()
    await box.clock.advance(5)
    assert (await box.mount(web)).ready
