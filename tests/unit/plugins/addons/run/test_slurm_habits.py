"""Slurm's forms of `--array`, and the hints for its scripts."""

import os
import subprocess

import click
import pytest

from windlass_run import arrays, slurm
from windlass_run.run_command import run


@pytest.mark.parametrize(
    ("text", "numbers", "parallel"),
    [
        ("3", (0, 1, 2), None),
        ("0-3", (0, 1, 2, 3), None),
        ("7-7", (7,), None),
        ("1-3%2", (1, 2, 3), 2),
        ("0-9:4", (0, 4, 8), None),
        ("5-6,1,5", (1, 5, 6), None),
    ],
)
def test_each_trial_gets_its_number(text, numbers, parallel):
    trials = arrays.parse_trials(text)
    assert (trials.numbers, trials.parallel) == (numbers, parallel)
    assert trials.are_indexes == (numbers == tuple(range(len(numbers))))
    job = {"metadata": {"annotations": {arrays.ANNOTATION: text}}}
    words = ["sh", "-c", 'printf "%s|" "$WINDLASS_INDEX" "$@"', "sh", "a {index}'$HOME{index}", ""]
    command = arrays.renumbering(words, trials, "{index}")
    for index, number in enumerate(numbers):
        printed = subprocess.check_output(
            command, env=os.environ | {"WINDLASS_INDEX": str(index)}, text=True, timeout=60
        )
        assert printed == f"{number}|a {number}'$HOME{number}||"
        assert arrays.trial_number(job, index) == number


@pytest.mark.parametrize("text", ["", "0", "-1", "3-1", "1,", "0-3:0", "0-3%0", "a", "10001", "0-999999999"])
def test_bad_trials_are_rejected(text):
    with pytest.raises(ValueError, match=r"expected a count|between 1 and|ends before"):
        arrays.parse_trials(text)


@pytest.mark.parametrize(
    ("directive", "advice"),
    [
        ("--gres=gpu:a100:2 --mem 4000 # --nodes=9", "it: --gpus 2 --mem 4000M"),
        ("--gres=gpu:2 -c4", "it: --gpus 2 --cpus 4"),
        ("--gres=gpu:2080ti --exclusive -t 30", "it: --gpus 1 --time 30m"),
        ("--array=3 --time=1-12 --mail-type=FAIL,END", "it: --array 3-3 --time 1-12 --notify end"),
        ("--job-name=my-test --gres=tmp:5", "see `windlass run --help`"),
    ],
)
def test_sbatch_lines_get_a_hint_with_their_options(tmp_path, directive, advice):
    script = tmp_path / "job.sh"
    script.write_text(f"#!/bin/sh\n#SBATCH {directive}\n##SBATCH -N 5\necho $SLURM_JOB_ID\n")
    options, variables = slurm.hints(["bash", str(script)], None)
    assert options.endswith(advice)
    assert "WINDLASS_INDEX" in variables


def test_other_commands_get_no_hint(tmp_path):
    assert list(slurm.hints([str(tmp_path), "-c", "x" * 5000], "30s")) == []


def test_an_option_of_sbatch_is_rejected_with_its_equivalent():
    with pytest.raises(click.UsageError, match="--gres is an option of Slurm; use --gpus"):
        run.make_context("run", ["--gres=gpu:1", "true"])
