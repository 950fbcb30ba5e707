"""The ages of stored timestamps survive a jump of the wall clock."""

from datetime import timedelta

import pytest

from windlass.clock import Ages, chronological, rfc3339
from windlass.testing.clock import FakeClock

DAY = 86400


def stamp(clock, seconds):
    return rfc3339(clock.now() + timedelta(seconds=seconds))


@pytest.mark.parametrize(("jump", "age"), [(0, 15), (DAY, 15), (-DAY, 15), (30, 45), (-30, -15)])
def test_only_a_small_step_of_the_clock_changes_an_age(jump, age):
    clock = FakeClock()
    ages, began = Ages(clock), stamp(clock, -10)
    assert ages.of("a")(began) == 10
    clock.jump(jump)
    clock.move(5)
    assert ages.of("a")(began) == age


def test_a_timestamp_from_the_future_ages_from_its_first_sight_also_when_its_time_comes():
    clock = FakeClock()
    ages, began = Ages(clock), stamp(clock, DAY)
    assert ages.of("a")(began) == 0
    clock.move(DAY)
    assert ages.of("a")(began) == DAY
    assert ages.of("b")(began) == 0


@pytest.mark.parametrize("drop", [Ages.forget, Ages.of])
def test_timestamps_that_are_no_longer_used_are_dropped(drop):
    clock = FakeClock()
    ages, began = Ages(clock), stamp(clock, DAY)
    ages.of("a")(began)
    clock.move(100)
    drop(ages, "a")
    assert ages.of("a")(began) == 0


def test_a_timestamp_from_the_future_is_older_than_the_others():
    clock = FakeClock()
    ordered = ["", *(stamp(clock, seconds) for seconds in (DAY, 2 * DAY, -DAY, 0, 30))]
    assert sorted(ordered[3:] + ordered[:3], key=lambda one: chronological(one, clock.now())) == ordered
