"""Seeded sequences of file operations on a remote volume, from pods on two nodes, mixed with faults and commands.

The invariant: the server has what a local directory would have, or the program got an error, or the claim reports the
files and no command that depends on them succeeds. Once a fault is over, the server catches up with the model.

A power failure or a fence takes far longer than a file operation. Ten consecutive seeds therefore share their episodes
and a cluster, and each has a claim of its own. A seed alone gets the same episodes, so it is all that a replay needs.
An operation depends on the results of the earlier ones, so a replay differs from the point where its timing does.

- `operations` draws what a pod does next, `program` does it, and `model` predicts what the server may have.
- `servers` and `cluster` are what runs. `claim` is the view of one claim, its pods and its data.
- `sequence` checks one seed. `episodes` takes all of them through each fault, and `running.simulate_files` is the entry.
"""
