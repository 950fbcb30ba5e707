"""Which of a cluster's copies may write to its repositories. See docs/operate/backups.md.

A restored cluster has the objects, keys and credentials of the original, which may still run. So each copy is a writer
with an ID of its own (`identity`), and is on standby until an administrator lets it take over. It then records that in
each repository, where the writer that it replaces finds the record and stops (`line`). `restore-cluster` puts the
cluster on standby before it starts. Any other copy is noticed by its data directory (`home`).
"""
