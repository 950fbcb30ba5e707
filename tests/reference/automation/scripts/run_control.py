"""A workflow tool submits runs, signals and cancels them, and collects their results later.

Manual: python/run.md, reference/cli.md
"""

import signal
import subprocess
from pathlib import Path

from observe import expect, finish, show, windlass

NAMESPACE = ("-n", "run-control")
RUN = ("run", *NAMESPACE, "--image", "busybox:local")
SAVES_ON_SIGTERM = "trap 'echo saved >state.txt; exit 0' TERM; echo started; sleep 600 & wait"


def start(*arguments):
    """Start a command, and return once its program has printed a line."""
    process = subprocess.Popen(["windlass", *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    expect("first line", process.stdout.readline(), "started\n")
    return process


def runs(*arguments):
    return windlass("runs", *arguments, *NAMESPACE, check=False)


def newest_run():
    return runs("list").stdout.splitlines()[-1].split()[0]


# A shell starts background jobs with SIGINT ignored, and children would inherit that.
signal.signal(signal.SIGINT, signal.default_int_handler)
windlass("create", "namespace", "run-control")

name = windlass(*RUN, "--detach", "sh", "-c", "echo one; echo 42 >answer.txt; exit 9").stdout.strip()
expect("--detach prints only the name", newest_run() == name, True)
attached = runs("attach", name)
expect("attach", (attached.returncode, attached.stdout), (9, "one\n"))
expect("its file", Path("answer.txt").read_text(), "42\n")
expect("logs", windlass("logs", *NAMESPACE, "--no-prefix", f"job/{name}").stdout, "one\n")
header, row = runs("list").stdout.splitlines()
show("columns", header.split())
show("state", row.split()[1])

interrupted = start(*RUN, "sh", "-c", SAVES_ON_SIGTERM)
interrupted.send_signal(signal.SIGINT)
expect("Ctrl-C cancels", interrupted.wait(120), 130)
expect("what it saved comes back", Path("state.txt").read_text(), "saved\n")

abandoned = start(*RUN, "sh", "-c", "echo started; exec sleep 600")
abandoned.send_signal(signal.SIGHUP)
show("a closed terminal", abandoned.wait(120))
name = newest_run()
watcher = start("runs", "attach", *NAMESPACE, name)
watcher.send_signal(signal.SIGINT)
show("Ctrl-C detaches", watcher.wait(120))
show("the run continues", runs("list").stdout.splitlines()[-1].split()[1])
expect("cancel", runs("cancel", name).returncode, 0)
expect("attach after cancel", runs("attach", name).returncode, 130)

terminated = start(*RUN, "sh", "-c", "echo started; exec sleep 600")
terminated.terminate()
show("SIGTERM, as from a CI runner", terminated.wait(120))
name = newest_run()
show("the run after it", runs("list").stdout.splitlines()[-1].split()[1])
runs("cancel", name)

show("a time limit", windlass(*RUN, "--time", "5", "sleep", "600", check=False).returncode)

trial = "echo {index} of $WINDLASS_COUNT >results/trial.txt; exit $((WINDLASS_INDEX * 5))"
sweep = windlass(*RUN, "--array", "3", "--cpus", "0.1", "--output", "results", "sh", "-c", trial, check=False)
expect("a sweep has the code of its lowest failed trial", sweep.returncode, 5)
results = [Path(f"results/{index}/trial.txt").read_text() for index in range(3)]
expect("its files", results, ["0 of 3\n", "1 of 3\n", "2 of 3\n"])
show("attach to an unknown run", runs("attach", "absent").returncode)
finish()
