"""Builds an image of a Python project without a daemon, and without running anything from the image.

`bases` fetches the base image, and `interpreter` reads its Python version and C library from its files. `dependencies` has
uv unpack wheels for that target into a virtual environment, which is one layer. `code` adds the files that `sources`
selects as the other. `layers` leaves out times, owners and the umask, so the same input gives the same digest.
Everything but the code layer is kept in `cache`, and the modules that a cached build does not need are imported on demand.

- `--base` takes an image with CPython from the local Docker, a registry, the cluster or an archive. A tag is pulled
  once. The user's `docker login` and `/etc/docker/certs.d` apply.
- Development groups are left out. Hashes are verified, and uv's index settings apply. A lock file of Poetry, PDM or
  Pipenv must be exported to `requirements.txt`.
- Wheels are chosen for amd64 or arm64. Bytecode is not precompiled. No build backend runs, so a dynamic version is 0.
- Symlinks out of the project are left out. The rest may have 2 GiB. The cache is `~/.cache/windlass/builds`.
"""
