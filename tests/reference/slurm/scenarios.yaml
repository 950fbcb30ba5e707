# A `script` is submitted with `options`. When it calls `idle` to wait for a signal, the `action` follows. `files` are all that it leaves, and
# `code` is the exit code of `sbatch --wait` and of `windlass run`, or the state of a job that Slurm has stopped.
# The keys `slurm` and `windlass` have what differs, which belongs in docs/reference/runs.md too.
# $INDEX and $COUNT stand for each side's variables.

# Signals
cancel-lets-the-script-save:
  script: trap 'sleep 2; echo saved >state; exit 0' TERM; idle
  action: cancel
  files: {state: saved}
  slurm: {code: CANCELLED}
  windlass: {code: 130}
cancel-signals-the-children:
  script: |
    trap 'wait; exit 7' TERM
    (trap 'echo saved >state; exit' TERM; idle) &
    wait
  action: cancel
  files: {state: saved}
  slurm: {code: CANCELLED}
  windlass: {code: 130}
cancel-kills-what-ignores-sigterm:
  script: trap '' TERM; echo started >state; idle
  action: cancel
  files: {state: started}
  slurm: {code: CANCELLED}
  windlass: {code: 130}
death-by-a-signal:
  script: echo once >>attempts; kill -USR1 $$
  files: {attempts: once}
  slurm: {code: 1}
  windlass: {code: 138}
background-processes-end-with-the-script:
  script: sleep 600 >/dev/null 2>&1 && echo late >state & echo early >state
  files: {state: early}
  code: 0

# Time limits
time-limit-saves-and-does-not-requeue:
  options: --time=1:00
  script: trap 'echo saved >>state; exit 0' TERM; idle
  files: {state: saved}
  slurm: {code: TIMEOUT}
  windlass: {code: 124}
bare-time:
  options: --time=20
  script: echo started >state; sleep 60; echo finished >state
  slurm: {code: 0, files: {state: finished}}
  windlass: {code: 143, files: {state: started}}

# Requeueing
failure-is-not-requeued:
  script: echo once >>attempts; exit 3
  files: {attempts: once}
  code: 3
requeue-resumes-in-the-same-directory:
  script: |
    if [ -e state ]; then echo resumed >>state; exit 5; fi
    trap 'echo saved >state; exit 0' TERM; idle
  action: requeue
  files: {state: saved resumed}
  code: 5
requeue-repeats-only-one-task:
  options: --array=1-2%1
  script: |
    echo attempt >>task$INDEX
    if [ $INDEX = 2 ] && [ $(wc -l <task2) = 1 ]; then idle; fi
  action: requeue
  files: {task1: attempt, task2: attempt attempt}
  code: 0

# Arrays
array-with-a-list-and-a-step:
  options: --array=1,4-9:4
  script: echo $COUNT >task$INDEX
  files: {task1: "3", task4: "3", task8: "3"}
  code: 0
array-continues-after-failures:
  options: --array=0-2%1
  script: echo done >task$INDEX; exit $((INDEX * 3))
  files: {task0: done, task1: done, task2: done}
  slurm: {code: 6}
  windlass: {code: 3}
array-of-a-bare-number:
  options: --array=2
  script: echo done >task$INDEX
  code: 0
  slurm: {files: {task2: done}}
  windlass: {files: {task0: done, task1: done}}
array-tasks-and-each-others-files:
  options: --array=0-1%1
  script: touch task$INDEX; echo task* >task$INDEX
  code: 0
  slurm: {files: {task0: task0, task1: task0 task1}}
  windlass: {files: {task0: task0, task1: task1}}
