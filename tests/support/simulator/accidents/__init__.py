"""Pods that exhaust a small machine's disk, memory or process table, one after another, beside a witness.

The machine has a disk, memory and process limit of its own (`small_machine`), and Windlass has its default settings.
A seed chooses the order of the accidents and a variant of each (`pods`). After each one, `running` checks that:

- `windlass why` names the culprit;
- the API accepts the culprit's deletion, and the culprit disappears;
- the witness and the culprits whose turn has not come still run in their first containers;
- the witness has its data, in a claim and in an emptyDir;
- none of Windlass's servers was restarted.
"""
