"""Installs a project's dependencies for the image's interpreter, with the uv on this machine.

`installer` lets uv build source distributions here, but without a compiler, because its output would be for this
machine. A package that fails that way gets a version with a wheel, or else `compiling` builds it in a container of the
base image. `environment` turns the result into layers.
"""
