"""The annotations and finalizers of volume snapshots that the API, the controllers and the nodes share."""

IS_DEFAULT = "snapshot.storage.kubernetes.io/is-default-class"
CONTENT_FINALIZER = "snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection"
"""Keeps a VolumeSnapshotContent until its data has been deleted."""
BEING_DELETED = "snapshot.storage.kubernetes.io/volumesnapshot-being-deleted"
"""A content annotation: its snapshot is deleted. Until then, deleting a bound content does not delete its data."""
RESTORED_CONTENT = "windlass.dev/snapshot-content"
"""A claim annotation: the content of the snapshot in its dataSource.

The binder sets it, because nodes cannot read snapshots.
"""
