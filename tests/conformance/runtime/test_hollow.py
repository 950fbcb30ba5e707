"""The hollow runtime against the suite of all runtimes."""

import pytest

from tests.support.suites import OF_CONFINEMENT, own_tests, without
from windlass.testing.conformance.runtime import RuntimeConformance
from windlass.testing.conformance.runtime_streams import RuntimeStreamsConformance
from windlass_runtime.hollow.driver import build

OF_PROCESSES = [
    *(name for name in own_tests(RuntimeStreamsConformance) if name != "test_stats_measure_what_runs"),
    "test_removing_a_sandbox_leaves_no_process_or_mount",
    "test_exit_codes",
    "test_a_command_that_does_not_exist",
    "test_environment_and_logs",
    "test_a_program_that_heeds_term_ends_in_time",
]


@without(*OF_CONFINEMENT, *OF_PROCESSES)
class TestHollow(RuntimeConformance):
    runs_processes = False

    @pytest.fixture
    async def driver(self):
        driver = build({"missing_images": [self.missing_image], "local_images": [self.image]})
        await driver.start()
        yield driver
        await driver.close()
