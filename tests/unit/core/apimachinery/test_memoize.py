"""What is remembered of equal values, and what is not."""

from windlass.apimachinery.memoize import MAX_BYTES, MAX_MISSES, SAMPLE_EVERY, memoize_by_value


def finder():
    asked = []

    @memoize_by_value
    def find(value, path):
        asked.append((value, path))
        return tuple(f"{path}.{name}" for name in value)

    return find, asked


def test_equal_values_are_looked_at_once():
    find, asked = finder()
    assert find({"a": 1}, "spec") == find({"a": 1}, "spec") == ("spec.a",)
    assert len(asked) == 1
    assert find({"a": 2}, "spec") == ("spec.a",)
    assert find({"a": 1}, "template.spec") == ("template.spec.a",)
    assert len(asked) == 3


def test_caching_resumes_after_many_distinct_values():
    find, asked = finder()
    for number in range(10 * MAX_MISSES):
        assert find({f"key{number}": 1}, "spec") == (f"spec.key{number}",)
    asked.clear()
    assert {find({"a": 1}, "spec") for _ in range(100)} == {("spec.a",)}
    assert SAMPLE_EVERY < len(asked) < 2 * SAMPLE_EVERY


def test_large_values_are_not_kept():
    find, asked = finder()
    large = {"a": "x" * MAX_BYTES}
    assert find(large, "spec") == find(large, "spec") == ("spec.a",)
    assert len(asked) == 2


def test_a_costly_result_is_computed_only_for_small_values_that_repeat():
    calls = []
    find = memoize_by_value(lambda _value: calls.append(1) or "shared", uncached=lambda _value: "private")
    assert [find("a") for _ in range(3)] == ["private", "shared", "shared"]
    assert [find("x" * MAX_BYTES) for _ in range(3)] == ["private"] * 3
    assert calls == [1]
