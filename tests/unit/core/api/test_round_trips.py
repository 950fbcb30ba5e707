"""A change that was made in another version of a kind."""

from windlass.registry.conversion import with_changes


def test_only_the_change_is_carried_over():
    obj = {"lost": 1, "changed": 1, "removed": 1}
    before = {"defaulted": 1, "changed": 1, "removed": 1}
    assert with_changes(obj, before, {"defaulted": 1, "changed": 2}) == {"lost": 1, "changed": 2}
