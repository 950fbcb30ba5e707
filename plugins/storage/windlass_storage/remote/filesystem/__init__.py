"""The FUSE file system of a volume on S3, SFTP or WebDAV. One process serves one mount, and outlives the agent.

`rclone mount` uploads a file after `close` has returned, so no program learns that a write was lost. This file system
uses rclone only to speak the services' protocols (decision 0026), and keeps these invariants:

- `close` and `fsync` succeed only once the server has the file. So do `rename`, `unlink`, `mkdir` and `rmdir`.
- A changed file that the server lacks has a record in the *spool*, from its first write until its upload. The agent
  reads the records, and needs no response from this process or from the server.
- An upload that no program waits for never replaces a version that this node has not seen. The file is *set aside*
  instead: moved to a directory from which an administrator can recover it.
- A failed upload leaves the server's former version.
- `open` checks the server's version, and no content is cached while a file is closed.
- A read returns the bytes that were requested, whatever the server makes of `Range` (`reader`).
- A spool does not make the node short of disk space (`space`).

A request passes through `protocol` (the kernel's messages) and `operations` (their meaning). `tree` caches the names,
`uploads` decides what is sent, and `spool` keeps it until then. `server` has the operations on the server's files,
which `remote_control` passes to rclone, unless `webdav` has a shortcut. `trial` tries them on a server that is being
added.

Each request has a thread, because any of them may wait for the server. Like `worker`, the package imports only the
standard library.
"""
