"""The cluster's registry, in each API server. Decision 0021 explains why it is no separate program.

A tag or a digest is a PushedImage in the store, which lists its blobs. The blobs are files on each control plane, in
one directory for each namespace, so that knowing a digest gives a tenant nothing.

A push uploads the missing blobs to one server, and then a manifest. That server has the others fetch the blobs, and
writes the PushedImages once enough of them have. A server that lacks a blob fetches it when it is requested, or within
a minute.

Each step of a push renews the modification time of its blobs. A sweep removes only blobs that no PushedImage lists and
that are older than a push may take, and both hold the same file lock. It skips a namespace that is receiving an upload.

In the group `images.windlass.dev`, a push needs `create` and `get` on `pushedimages/content`, and the role `view` can
list. A node reads only what its pods name. A namespace may have 2,000 tags and digests. Unneeded layers and abandoned
uploads are removed an hour after their last transfer.
"""
