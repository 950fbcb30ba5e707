"""Runs operations and faults in any order on a real cluster, and checks the same invariants after each.

A sequence is a line of step names, such as `backup rotate-ca power-failure:all restore`. A step makes no random choice,
so that line is all that a replay needs.

- `machine` and `world` are the hardware, on the internet of `tests.support.sites`.
- `changes`, `recovery` and `faults` do what the manual tells an operator to do. `steps` names them.
- `ledger` records what the cluster has acknowledged, and `invariants` compares the cluster with it.
- `pairs` and `steps.generate` give the sequences, and `running.simulate` runs one.
"""
