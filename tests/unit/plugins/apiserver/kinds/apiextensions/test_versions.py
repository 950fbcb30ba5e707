"""The order of a custom kind's versions: the first is what clients prefer."""

from windlass_kinds.apiextensions.custom import version_rank


def test_versions_are_in_kubernetes_order():
    wanted = ["v10", "v2", "v1", "v11beta2", "v10beta3", "v3beta1", "v12alpha1", "v11alpha2", "foo1", "foo10"]
    assert sorted(sorted(wanted), key=version_rank, reverse=True) == wanted
