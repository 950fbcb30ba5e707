"""Plans a restore before anything is changed.

A backup is not simply copied into the store. Some state must not go back in time, such as a revocation, or which volume
has a claim's data. Only the plugins know that state, so this package has no list of it. It reads the backup
(`contents`) and the store (`present`), decides about the keys (`keys`), and lets each plugin's rules edit the backup
(`rules`). On a new machine, those plugins come from the backup itself (`preview`).

`from_file` does this for `windlass restore`, and `recovery` for a cluster that has lost all machines. `own_rules` are
the rules of the plugin `windlass-cluster`.
"""
