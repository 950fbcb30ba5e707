"""The node's side of dynamic resource allocation.

DRA drivers register through the plugin watcher (`registry`) and publish their own ResourceSlices, which the node
deletes when a driver has disappeared (`slices`). Before a pod's sandbox is created, `driver` has them prepare its
claims, and they return CDI names. A claim is recorded on disk first (`records`), so it is unprepared even after a
crash, and without the API server. A shared claim is prepared for its first pod, and unprepared after its last.
"""
