"""Builds images of Python projects, and keeps pushed images in the cluster, so that a user needs no registry.

An image passes through three processes:

1. The user's command builds it without a daemon (`building/`), or takes it from Docker (`local_docker.py`).
   `pushing.py` sends the blobs that the namespace lacks, with the user's API credentials.
2. The API servers are the registry (`server/`). A tag is a PushedImage in the store, and its blobs are files on each
   control plane. A backup of the store lacks those files, which `restoring.py` takes into account.
3. The host agent downloads it with the node's credentials, and imports it into the runtime (`node/`). So no runtime
   needs a certificate or a setting.

Equal content gives equal digests (`image.py`), so pushing an unchanged project sends no blobs and replaces no pod. A
*pushed* image belongs to one namespace, and knowing its digest gives another tenant nothing. An *imported* image is the
cluster's: pods of every namespace run it under its own name (`imported/`).

Other add-ons import only `public.py`.
"""
