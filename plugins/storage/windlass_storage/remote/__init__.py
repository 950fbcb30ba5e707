"""Volumes in a remote service: the provisioner `windlass.dev/remote`, and `windlass storage`.

A *share* is an NFS export, a directory that every node has mounted, or a service that rclone reaches. A volume is a
directory on it (`worker.layout`). A node mounts each volume once, at its staging path, and binds it into the pods.

The agent never touches a share itself. A thread that waits for a file server can be unkillable, and would then keep the
agent from exiting. All file operations therefore run in child processes: `worker`, `filesystem` and rclone.
"""
