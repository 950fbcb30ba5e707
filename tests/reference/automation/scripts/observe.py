"""What the Python scripts share: they print what they observe, and fail at their end if the manual rules it out."""

import subprocess
import sys

unexpected = []


def show(label, value):
    print(f"{label}: {value!r}", flush=True)


def expect(label, value, expected):
    show(label, value)
    if value != expected:
        print(f"  UNEXPECTED: the manual leads to {expected!r}", flush=True)
        unexpected.append(label)


def windlass(*arguments, stdin="", check=True):
    return subprocess.run(["windlass", *arguments], input=stdin, stdout=subprocess.PIPE, text=True, check=check)


def finish():
    sys.exit(1 if unexpected else 0)
