"""Fits a line by stochastic gradient descent with momentum. On SIGTERM, it saves and exits with 0.

After each step that is an argument, it waits for SIGTERM or SIGUSR1. An interruption therefore needs no timing.
"""

import json
import random
import signal
import sys
from pathlib import Path

STEPS = 60
CHECKPOINT = Path("checkpoints/last.json")
SIGNALS = {signal.SIGTERM, signal.SIGUSR1}


def train(state):
    state["step"] += 1
    x = random.Random(state["step"]).uniform(-1, 1)
    error = state["weights"][0] * x + state["weights"][1] - (3 * x - 2)
    for index, gradient in enumerate((error * x, error)):
        state["velocity"][index] = 0.9 * state["velocity"][index] + gradient
        state["weights"][index] -= 0.01 * state["velocity"][index]
    with Path("losses.csv").open("a") as file:
        print(state["step"], error**2, sep=",", file=file)


def save(state):
    CHECKPOINT.parent.mkdir(exist_ok=True)
    Path("saving").write_text(json.dumps(state))
    Path("saving").replace(CHECKPOINT)


def main():
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    state = {"step": 0, "weights": [0.0, 0.0], "velocity": [0.0, 0.0]}
    if CHECKPOINT.exists():
        state = json.loads(CHECKPOINT.read_text())
    while state["step"] < STEPS:
        train(state)
        if str(state["step"]) in sys.argv[1:]:
            print(f"waiting after step {state['step']}", flush=True)
            if signal.sigwait(SIGNALS) == signal.SIGTERM:
                save(state)
                return
    Path("weights.json").write_text(json.dumps(state["weights"]))


if __name__ == "__main__":
    main()
