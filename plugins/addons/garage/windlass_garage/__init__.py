"""Keeps three copies of files on the nodes' disks. Garage does all replication; this package only operates it.

A FileStore runs a Garage *server* on each node (`manifests`). A server with a role in Garage's layout is a *member*.
Every few seconds, `stores` takes a `survey` of the servers, and applies what two pure modules decide: `layout` adds and
removes members, and `copies` determines which of them have all their files. `buckets` gives a Bucket its key, and
`provider` puts a StorageClass on such a bucket.

- Nothing here deletes a file. The data is in a directory of each node that outlives pods, Nodes and the FileStore.
- The layout changes only while at most one member is absent, so that Garage can still read every file.
- A Node cannot be deleted while another member lacks files (`admission`).
- A store that has had a layout never starts empty by itself.

Decision 0034 explains Garage's settings.
"""
