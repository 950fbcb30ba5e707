"""Builds an image of a Python project without a daemon. Most builds run nothing from the image.

`bases` fetches the base image, and `interpreter` reads its Python version and C library from its files. `installing`
has uv unpack wheels for that target into a virtual environment, and `sources` selects the code. What must run inside
the image goes through `running`, in a container. So do the `backends` of the project's own packages.
`bytecode` compiles the libraries' modules. `builder` stacks the layers from the most stable to the code.

`layers` leaves out times, owners and the umask, so the same input gives the same digest unless a command runs.
Everything but the code layer is kept in `cache`, and the modules that a cached build does not need are imported on
demand.
"""
