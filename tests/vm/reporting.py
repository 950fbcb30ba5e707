"""How a job in Python reports to test_debian.py."""

import time
import traceback


def check(function, *arguments):
    """Print the same lines as `check` in job.sh, and return whether the check passed."""
    print(f"=== {function.__name__} (at {time.monotonic():.0f} s)")
    try:
        function(*arguments)
    except Exception:  # the console is the only report
        print(f"{traceback.format_exc()}RESULT failed {function.__name__}")
        return False
    print(f"RESULT ok {function.__name__}")
    return True
