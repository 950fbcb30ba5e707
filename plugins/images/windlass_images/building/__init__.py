"""Builds an image of a Python project without a daemon, and without running anything from the image.

`bases` fetches the base image, and `interpreter` reads its Python version and C library from its files. `dependencies` has
uv unpack wheels for that target into a virtual environment, which is one layer. `code` adds the files that `sources`
selects as the other. `layers` leaves out times, owners and the umask, so the same input gives the same digest.
Everything but the code layer is kept in `cache`, and the modules that a cached build does not need are imported on demand.
"""
