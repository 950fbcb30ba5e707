"""The cluster's copies of imported images, which pods of every namespace run under the images' own names.

They are pushed images of `kube-system`, which no tenant can create or delete, so they are replicated, backed up and
restored like any other. Each name has a repository, with one tag for each platform. Imports for two platforms
therefore never write the same record. A deletion leaves a tombstone, for the nodes that are off.
"""
