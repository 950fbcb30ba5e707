"""Runs every policy with every seed, in one process or several."""

import multiprocessing
import os
import signal
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import FIRST_EXCEPTION, BrokenExecutor, ProcessPoolExecutor, wait
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from windlass import Obj
from windlass.errors import ConfigError, PluginError
from windlass.plugin import hookspecs
from windlass.plugin.traces import Workload
from windlass_replay import metrics
from windlass_replay.modes import PACKING, TIME, Experiment, Progress, run
from windlass_replay.policies import Policy, find_policy
from windlass_replay.traces.loading import load_workload

if TYPE_CHECKING:
    from windlass.commands import PluginManager

MAX_LOAD = 100
MAX_SEEDS = 1000
PROGRESS_SECONDS = 0.2

_inherited: list[Callable[[], Obj]] = []
"""The runs, in a worker process. It inherits them, because the functions of plugins cannot be pickled."""


def compare(  # noqa: PLR0913 - the command's options, each by keyword
    workload: Workload | Sequence[str | Path],
    policy_names: Sequence[str],
    plugins: PluginManager,
    *,
    mode: str | None = None,
    load: float | None = None,
    seeds: int = 1,
    placements: bool = False,
    processes: int = 1,
    progress: Progress = lambda _done: None,
) -> Obj:
    """Replay a workload or its files, and return the JSON of `windlass replay`. Raises ConfigError or PluginError."""
    if load is not None and not 0 < load <= MAX_LOAD:
        raise ConfigError(f"the load must be above 0 and at most {MAX_LOAD}, not {load:g}; 1.3 means 130%")
    if not 1 <= seeds <= MAX_SEEDS:
        raise ConfigError(f"the number of seeds must be from 1 to {MAX_SEEDS}, not {seeds}")
    policies = [find_policy(name, plugins) for name in dict.fromkeys(policy_names)]
    if not isinstance(workload, Workload):
        workload = load_workload(workload, plugins.build_all(hookspecs.register_trace_formats, {}))
    if not (workload.nodes and workload.tasks):
        raise ConfigError("a replay needs at least one node and one task")
    experiment = Experiment(workload, _mode_for(workload, mode, load), load, placements)
    experiment.check(policies)
    runs = [partial(_run_policy, experiment, policy, seed) for policy in policies for seed in range(seeds)]
    processes = min(processes, len(runs))
    results = _run_in_processes(runs, processes, progress) if processes > 1 else _run_in_sequence(runs, progress)
    return {
        "mode": experiment.mode,
        "load": load,
        "seeds": list(range(seeds)),
        "nodes": len(workload.nodes),
        "tasks": len(workload.tasks),
        "skipped": dict(workload.skipped),
        "policies": {
            policy.name: metrics.summary(results[index * seeds : (index + 1) * seeds])
            for index, policy in enumerate(policies)
        },
    }


def _mode_for(workload: Workload, mode: str | None, load: float | None) -> str:
    has_times = any(task.arrival_seconds is not None or task.duration_seconds is not None for task in workload.tasks)
    if mode is None:
        return TIME if has_times and load is None else PACKING
    if mode not in {PACKING, TIME}:
        raise ConfigError(f"the mode must be {PACKING} or {TIME}, not {mode!r}")
    if mode == TIME and not has_times:
        raise ConfigError(f"the tasks have no arrival times or durations; use the mode {PACKING}")
    return mode


def _run_policy(experiment: Experiment, policy: Policy, seed: int, progress: Progress) -> Obj:
    try:
        return run(experiment, policy, seed, progress)
    except PluginError as error:
        raise PluginError(f"policy {policy.name!r}, seed {seed}: {error}") from error


def _run_in_sequence(runs: Sequence[Callable[[Progress], Obj]], progress: Progress) -> list[Obj]:
    def report(index: int, done: float) -> None:
        progress((index + done) / len(runs))

    return [start(partial(report, index)) for index, start in enumerate(runs)]


def _run_in_processes(runs: Sequence[Callable[[Progress], Obj]], processes: int, progress: Progress) -> list[Obj]:
    context = multiprocessing.get_context("fork")
    done = context.RawArray("d", len(runs))
    bound = [partial(start, partial(done.__setitem__, index)) for index, start in enumerate(runs)]
    others = set(context.active_children())
    with ProcessPoolExecutor(processes, context, _inherit, (bound,)) as pool:
        try:
            futures = [pool.submit(_run_inherited, index) for index in range(len(runs))]
            running = set(futures)
            while running:
                finished, running = wait(running, PROGRESS_SECONDS, FIRST_EXCEPTION)
                for future in finished:
                    future.result()
                progress(sum(done) / len(runs))
        except BrokenExecutor as error:
            raise PluginError("a replay's process was killed or has crashed; try --processes 1") from error
        except BaseException:
            for worker in set(context.active_children()) - others:
                worker.kill()  # the pool would finish its runs first
            raise
        return [future.result() for future in futures]


def _inherit(runs: Sequence[Callable[[], Obj]]) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent handles Ctrl-C
    threading.Thread(target=_exit_with_parent, daemon=True).start()
    _inherited[:] = runs


def _exit_with_parent() -> None:
    """Exit if the command is killed. The pool's workers would wait for more runs forever."""
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    os._exit(1)


def _run_inherited(index: int) -> Obj:
    return _inherited[index]()
