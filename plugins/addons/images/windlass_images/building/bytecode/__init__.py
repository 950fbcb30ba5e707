"""Adds the bytecode that a base image and the dependencies lack, so that containers need not compile their imports.

The base image and each layer of dependencies get a layer of their own, which `layering` caches by their content. So
projects share the standard library's bytecode, and adding a small package does not compile PyTorch again. The layers
with the sources stay as they are.

`modules` reads the sources from the layers. `compiling` passes them to the program `compiler`, on this machine if it
has the image's version of Python, and otherwise in a container of the base image. No package's code runs in either
place.
"""
