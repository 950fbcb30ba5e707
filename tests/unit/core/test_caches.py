"""Caches are limited in bytes."""

import weakref

import pytest

from windlass.caches import BoundedDict, bounded_cache, clear_transient
from windlass.client.sharing import SharedParts

LARGE = 100_000


def test_a_hit_does_not_call_the_function():
    cached = bounded_cache(8)(lambda text, *, suffix="": [text + suffix])
    assert cached("a") is cached("a")
    assert cached("a", suffix="b") == ["ab"]


@pytest.mark.parametrize(
    ("options", "key_of"),
    [
        ({"expansion": 1}, lambda number: str(number).ljust(LARGE)),
        ({"expansion": 1}, lambda number: (number, (b"x" * LARGE,))),
        ({"expansion": 1000}, lambda number: str(number).ljust(LARGE // 1000)),
        ({"size_of": lambda _result: LARGE}, int),
    ],
)
def test_large_entries_empty_a_cache_before_it_has_its_number_of_entries(options, key_of):
    cached = bounded_cache(1000, max_bytes=LARGE * 7 // 2, **options)(lambda key: key)
    sizes = []
    for number in range(7):
        cached(key_of(number))
        sizes.append(cached.cache_info().currsize)
    assert sizes == [1, 2, 3, 1, 2, 3, 1]


@pytest.mark.parametrize(("is_transient", "left"), [(True, 0), (False, 1)])
def test_a_server_that_frees_memory_empties_a_transient_cache(is_transient, left):
    cached = bounded_cache(8, is_transient=is_transient)(str)
    cached(1)
    clear_transient()
    assert cached.cache_info().currsize == left


def test_a_dict_starts_again_at_its_limit_and_when_it_is_cleared():
    known = BoundedDict(LARGE * 5 // 2)
    for key in "abcd":
        known.put(key, None, LARGE)
    assert list(known) == ["c", "d"]
    clear_transient()
    for key in "ef":
        known.put(key, None, LARGE)
    assert list(known) == ["e", "f"]


def test_a_dict_is_freed_with_its_owner():
    alive = weakref.ref(BoundedDict())
    assert alive() is None


def test_shared_parts_do_not_keep_the_old_versions_of_a_large_object():
    parts = SharedParts()
    for number in range(30):
        parts.share({"spec": {"values": [str(number).ljust(5 * LARGE)]}})
    assert len(parts._known) <= 2
