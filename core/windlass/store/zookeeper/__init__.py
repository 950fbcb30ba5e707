"""The store of a cluster: ZooKeeper.

ZooKeeper keeps no history, and a watch event carries neither data nor zxid. So each commit is one `multi()`: the
object's own operation, a sequential *change entry* (type, key, value), and a `check` that the log segment is unsealed.
A follower reads the entries in sequence, with pipelined reads and one `exists` watch on the next entry.

Layout under the root (the URL's path):

    objects                                                format version, revision offset
    objects/<hash shard 00..ff>/<percent-encoded key>      header line, value
    log/<segment>/<sequence number>                        header line, value
    blobs/<commit id>                                      a value too large to fit twice in one request

Five decisions that are not obvious:

- **Sealing is the fence.** A segment is sealed by raising its version, which every commit checks. A commit whose reply
  was lost is settled by sealing its segment: from then on it can no longer happen, and a scan of the sealed segment
  shows for certain whether it did.
- **Tombstones.** ZooKeeper checks versions, not zxids, and a recreated znode starts at version 0 again: a stale writer
  could meet an accidental match. So a delete leaves a tombstone, a create writes over it, and the version grows on.
  Tombstones are deleted when their change entry is trimmed, and a remembered version is trusted only within a shorter
  span.
- **The protocol runs on the event loop.** kazoo's client runs in a thread, with which the event loop would share the
  interpreter's lock, and loses the zxid of a reply, which is a commit's revision. `wire` is a connection, `connection`
  finds servers; requests and errors are kazoo's. No session outlives its connection: nothing here is ephemeral.
- **Sealing does not block commits.** The server takes a client's requests in order, so commits that are sent after the
  seal find the next segment. No commit in flight is rejected.
- **Own commits are not read back.** A committer knows its new entry, with its position and revision, and offers it
  to the followers of its process; they take it when it is next. Other processes' entries are read from ZooKeeper.
"""

from windlass.store.zookeeper.ensemble import ZooKeeperStore

__all__ = ["ZooKeeperStore"]
