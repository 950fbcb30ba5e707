"""`top`."""

import pytest

pytestmark = pytest.mark.windlass(
    virtual_clock=True, controllers=["serviceaccount", "root-ca-certificate-publisher", "nodelifecycle"]
)


def test_top(user):
    assert user("top pods") == (0, "", f"No resources found in {user.namespace} namespace.\n")
    assert 'pods "absent" not found' in user("top pod absent").err
    for name, memory in (("a", 2**20), ("b", 2**25)):
        user.run_pod(name, annotations={"hollow.windlass.dev/memory-bytes": str(memory)})
    user.cluster.advance(40)
    assert [row[::2] for row in user("top po --sort-by memory").rows] == [
        ["NAME", "MEMORY(bytes)"],
        ["b", "32Mi"],
        ["a", "1Mi"],
    ]
    assert user("top pod a --containers --no-headers").rows[0][:2] == ["a", "main"]
    header, row = user("top node").rows
    assert (header[2], row[0], row[2][-1]) == ("CPU(%)", "node1", "%")
