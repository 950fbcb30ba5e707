"""Volume backups in restic repositories. See docs/operate/backups.md.

The manager's controllers decide what is backed up or restored, and where. They write that into the status of a
VolumeBackup or VolumeRestore, which makes it a task of one node. That node's agent runs restic and reports the result.

Finished backups are defined by the repository: the tags of a snapshot are enough to create its VolumeBackup again.
"""
