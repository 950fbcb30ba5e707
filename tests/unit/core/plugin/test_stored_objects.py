"""The API server can read the objects that restore rules have edited."""

import pytest

from windlass.apimachinery.apply import envelope
from windlass.apis.resources import NODES
from windlass.plugin.interfaces.stored_objects import StoredObjects

KEY = "core/nodes/_/one"
ENTRIES = [{"manager": "agent", "operation": "Update", "time": "2020-01-01T00:00:00Z"}]


@pytest.mark.parametrize(
    "edit",
    [
        lambda node: node["metadata"].update(labels={"zone": "a"}),
        lambda node: node.update(spec={"unschedulable": True}),
    ],
    ids=["in the metadata", "after the metadata"],
)
def test_a_new_key_does_not_become_part_of_the_managed_fields(edit):
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "one"}}
    objects = StoredObjects({KEY: envelope.Envelope(node, envelope.dump(ENTRIES)).encode()}, "2020-01-01T00:00:00Z")

    edit(objects.get(NODES, "one"))

    stored = envelope.parse(objects.encoded()[KEY])
    edit(node)
    assert stored.obj == node
    assert envelope.entries_of(stored.managed) == ENTRIES
