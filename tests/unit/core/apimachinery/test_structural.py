"""Validation by structural schemas."""

from windlass_kinds.structural.validation import MAX_ERRORS, validate_value


def test_validation_stops_at_the_maximum_number_of_errors():
    class CountingBound(int):
        comparisons = 0

        def __le__(self, value):
            self.comparisons += 1
            return int(self) <= value

    minimum = CountingBound(0)
    found = validate_value({"type": "array", "items": {"type": "integer", "minimum": minimum}}, [-1] * 10 * MAX_ERRORS)
    assert len(found) == minimum.comparisons == MAX_ERRORS


def test_a_pattern_matches_characters_and_not_bytes():
    schema = {"type": "string", "pattern": "^.{2}$"}
    assert [bool(validate_value(schema, text)) for text in ("é日", "é", "abc")] == [False, True, True]
