"""Strategic merge patch: merge keys and directives, as kubectl apply uses them."""

import copy

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.apimachinery.patches.strategic import apply_strategic_patch
from windlass.errors import BadRequestError
from windlass_kinds.core.v1.containers.container import Container


@pytest.fixture
def patch_spec(gadget):
    def apply(original, patch):
        before = copy.deepcopy((original, patch))
        result = apply_strategic_patch(gadget, {"spec": original}, {"spec": patch})
        assert (original, patch) == before
        return result["spec"]

    return apply


def test_lists_merge_by_key(patch_spec):
    merged = patch_spec(
        {"ports": [{"port": 80, "name": "a"}, {"port": 81, "name": "b"}]},
        {"ports": [{"port": 81, "name": "c"}, {"port": 82}], "paused": True},
    )
    assert merged == {"ports": [{"port": 80, "name": "a"}, {"port": 81, "name": "c"}, {"port": 82}], "paused": True}


def test_atomic_lists_are_replaced(patch_spec):
    assert patch_spec({"arguments": ["a", "b"]}, {"arguments": ["c"]}) == {"arguments": ["c"]}


def test_null_deletes(patch_spec):
    assert patch_spec({"mode": "a", "paused": True}, {"mode": None, "ports": [{"port": 1, "name": None}]}) == {
        "paused": True,
        "ports": [{"port": 1}],
    }


def test_delete_directive(patch_spec):
    assert patch_spec({"ports": [{"port": 80}, {"port": 81}]}, {"ports": [{"port": 80, "$patch": "delete"}]}) == {
        "ports": [{"port": 81}],
    }
    assert patch_spec({"ports": [{"port": 80}]}, {"ports": [{"port": 9, "$patch": "delete"}]}) == {
        "ports": [{"port": 80}]
    }
    assert patch_spec({"strategy": {"name": "a"}}, {"strategy": {"$patch": "delete"}}) == {"strategy": {}}


def test_replace_directive(patch_spec):
    assert patch_spec({"strategy": {"name": "a"}}, {"strategy": {"$patch": "replace", "labels": {"x": "1"}}}) == {
        "strategy": {"labels": {"x": "1"}},
    }
    assert patch_spec({"ports": [{"port": 1}]}, {"ports": [{"port": 2}, {"$patch": "replace"}]}) == {
        "ports": [{"port": 2}]
    }
    replaced = patch_spec({"ports": [{"port": 1, "name": "a"}]}, {"ports": [{"port": 1, "$patch": "replace"}]})
    assert replaced == {"ports": []}


def test_retain_keys(patch_spec):
    kept = patch_spec(
        {"strategy": {"name": "a", "labels": {"x": "1"}}}, {"strategy": {"$retainKeys": ["name"], "name": "b"}}
    )
    assert kept == {"strategy": {"name": "b"}}


def test_element_order(patch_spec):
    """A set order moves the listed items; an item only the server has stays before the one that followed it."""
    original = {"ports": [{"port": 1}, {"port": 2}, {"port": 3}]}
    order = [{"port": 3}, {"port": 4}, {"port": 1}]
    merged = patch_spec(original, {"$setElementOrder/ports": order, "ports": [{"port": 4}]})
    assert [item["port"] for item in merged["ports"]] == [2, 3, 4, 1]
    moved = patch_spec(original, {"$setElementOrder/ports": [{"port": 2}, {"port": 1}]})
    assert [item["port"] for item in moved["ports"]] == [2, 1, 3]


@pytest.mark.parametrize(
    ("live", "changes", "order", "expected"),
    [
        ("u", "hu", "", "hu"),
        ("ab", "c", "", "cab"),
        ("abc", "ca", "", "bca"),
        ("abc", "bd", "", "abdc"),
        ("abc", "db", "", "dabc"),
        ("abcd", "dxb", "", "acdxb"),
        ("abc", "Bx", "", "xac"),
        ("abc", "aA", "", "abc"),
        ("aba", "c", "", "caab"),
        ("aba", "b", "", "aab"),
        ("aba", "a", "", "aab"),
        ("aba", "A", "", "b"),
        ("ab", "cc", "", "cab"),
        ("as", "b", "ab", "abs"),
        ("sa", "b", "ab", "sab"),
        ("sa", "b", "ba", "bsa"),
        ("asb", "", "ba", "sba"),
        ("asbt", "x", "bxa", "sbxat"),
        ("as", "Ab", "b", "sb"),
        ("sa", "Abc", "bc", "sbc"),
        ("abs", "ABxyz", "xyz", "sxyz"),
        ("asbt", "Ax", "xb", "stxb"),
        ("aba", "c", "abac", "aabc"),
        ("abc", "", "cx", "abc"),
    ],
)
def test_list_order_is_that_of_kubernetes(live, changes, order, expected):
    """A letter is a variable, and a capital letter deletes it. The expected values come from Kubernetes 1.32.3."""

    def named(letters):
        return [{"name": one.lower(), **({"$patch": "delete"} if one.isupper() else {})} for one in letters]

    patch = {"env": named(changes), **({"$setElementOrder/env": named(order)} if order else {})}
    assert apply_strategic_patch(Container, {"env": named(live)}, patch) == {"env": named(expected)}


def test_only_the_first_of_two_items_with_one_key_is_patched(patch_spec):
    live = {"ports": [{"port": 53, "name": "tcp"}, {"port": 53, "name": "udp"}]}
    assert patch_spec(live, {"ports": [{"port": 53, "name": "x"}]})["ports"] == [
        {"port": 53, "name": "x"},
        {"port": 53, "name": "udp"},
    ]


def test_directives_in_a_new_value_have_nothing_to_act_on(patch_spec):
    patch = {"strategy": {"$patch": "replace", "name": "a"}, "ports": [{"port": 1, "$patch": "delete"}, {"port": 2}]}
    assert patch_spec({}, patch) == {"ports": [{"port": 2}]}


def test_primitive_lists(gadget):
    original = {"metadata": {"finalizers": ["a", "b"]}}
    merged = apply_strategic_patch(gadget, original, {"metadata": {"finalizers": ["c", "a", "c"]}})
    assert merged["metadata"]["finalizers"] == ["c", "a", "b"]
    removed = apply_strategic_patch(gadget, original, {"metadata": {"$deleteFromPrimitiveList/finalizers": ["a"]}})
    assert removed["metadata"]["finalizers"] == ["b"]
    ordered = apply_strategic_patch(gadget, original, {"metadata": {"$setElementOrder/finalizers": ["b", "a"]}})
    assert ordered["metadata"]["finalizers"] == ["b", "a"]


@pytest.mark.parametrize(
    "patch",
    [
        {"ports": [{"name": "x"}]},
        {"ports": ["x"]},
        {"$patch": "explode"},
        {"$patch": "merge"},
        {"$retainKeys": "mode"},
        {"$retainKeys": ["ports"], "mode": "a"},
        {"$setElementOrder/ports": "x"},
        {"$setElementOrder/ports": [{"port": 1}], "ports": [{"port": 2}]},
        {"$setElementOrder/ports": [{"port": 1}, {"port": 2}], "ports": [{"port": 2}, {"port": 1}]},
        {"ports": [{"port": {}}]},
        {"$deleteFromPrimitiveList/arguments": "x"},
    ],
)
def test_bad_directives(patch_spec, patch):
    with pytest.raises(BadRequestError):
        patch_spec({"ports": [{"port": 1}], "arguments": ["x"]}, patch)


def test_unknown_fields_merge_as_plain_json(gadget):
    assert apply_strategic_patch(gadget, {"x": {"a": 1, "l": [1]}}, {"x": {"b": 2, "l": [2]}}) == {
        "x": {"a": 1, "b": 2, "l": [2]}
    }
    assert apply_strategic_patch(None, {"a": 1}, {"a": None, "b": {"c": None, "d": 1}}) == {"b": {"d": 1}}


def test_long_lists_cost_their_length(count_steps, patch_spec):
    """Merging two lists of thousands costs their length, not its square."""

    def merge(length):
        many = [{"port": index} for index in range(length)]
        patch = {"$setElementOrder/ports": many[::-1], "ports": many[::-2]}
        assert patch_spec({"ports": many}, patch)["ports"] == many[::-1]

    assert count_steps(merge, 5_000) < 15 * count_steps(merge, 500)
    merge(20_000)


ports = st.lists(
    st.builds(lambda port, name: {"port": port, "name": name}, st.integers(1, 6), st.sampled_from("abc")),
    max_size=5,
    unique_by=lambda item: item["port"],
)


@given(ports, ports)
def test_patch_from_one_list_to_another(old, new):
    """What kubectl computes (changes, deletions, order) makes the live list the wanted one; unknown items survive."""
    from windlass.apimachinery.schema import Int, ListOf, ObjectSchema, Str

    item = ObjectSchema.from_dict({"port": Int("Number."), "name": Str("Name.")})
    schema = ObjectSchema.from_dict(
        {
            "ports": ListOf("Ports.", item, patch_strategy="merge", patch_merge_key="port"),
        }
    )
    wanted = {entry["port"] for entry in new}
    patch = {
        "$setElementOrder/ports": [{"port": entry["port"]} for entry in new],
        "ports": [*new, *({"port": entry["port"], "$patch": "delete"} for entry in old if entry["port"] not in wanted)],
    }
    assert apply_strategic_patch(schema, {"ports": old}, patch)["ports"] == new
    foreign = {"port": 99, "name": "z"}
    kept = apply_strategic_patch(schema, {"ports": [*old, foreign]}, patch)["ports"]
    assert foreign in kept
    assert [entry for entry in kept if entry != foreign] == new
