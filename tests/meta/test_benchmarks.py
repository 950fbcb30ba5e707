"""The scheduler's benchmarks use a fake API, which must keep up with the real client and informers."""

import subprocess
import sys

from tests.support.repository import ROOT

SMALL_WORKLOAD = """
from scheduler_perf import rate_of
from scheduling_workloads import Workload, group, plain

print(rate_of(Workload("small", nodes=3, initial=(group(2),), measured=5, facts=plain)))
"""


def test_the_scheduler_binds_pods_through_the_fake_api():
    command = [sys.executable, "-c", SMALL_WORKLOAD]
    result = subprocess.run(command, cwd=ROOT / "bench", capture_output=True, text=True, check=False, timeout=60)
    assert result.returncode == 0, result.stderr
    assert float(result.stdout) > 0
