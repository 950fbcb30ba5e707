from windlass.apimachinery.resource import Resource
from windlass.apis import resources
from windlass.testing.kinds import builtin_kinds, builtin_scheme
from windlass_api.releases import kinds as release_kinds
from windlass_backups import names as backup_names
from windlass_cluster.rollouts import wire
from windlass_images import references
from windlass_queues import names


def test_every_constant_names_a_served_collection_and_the_other_way_round():
    named = {
        value
        for module in (resources, wire, references, names, backup_names, release_kinds)
        for value in vars(module).values()
        if isinstance(value, Resource)
    }
    assert named == {kind.resource for kind in builtin_kinds()}


def test_the_scheme_finds_kinds_by_path_and_by_name():
    scheme = builtin_scheme()
    assert scheme.by_resource("apps", "v1", "deployments") is scheme.by_kind("apps/v1", "Deployment")
    assert scheme.by_kind("apps/v1", "Unheard") is None


def test_short_names_are_unique_but_for_kinds_with_two_faces():
    taken = {(name, kind.kind) for kind in builtin_kinds() for name in kind.short_names}
    assert len({name for name, _ in taken}) == len(taken)


def test_every_column_and_kind_is_described():
    for kind in builtin_kinds():
        assert kind.schema.__doc__
        assert all(column.description.endswith(".") for column in kind.strategy.columns)
