"""The manager's side of backups. It is one controller, which starts its loops once backups are used.

- `repositories` opens each repository, mirrors its snapshots as VolumeBackups, and applies `retention`.
- `schedules` creates VolumeBackups.
- `backups` and `restores` prepare each task, assign it to a node, and fail it if the node does not finish it.

A task's state is in its status, so another manager can continue it. Its temporary objects have names derived from its
UID, and are deleted once it no longer needs them.
"""
