"""Installs Windlass on other machines.

A *bundle* is one file with Windlass, its libraries, plugins and images, and with the program that installs them.
`bundling` writes one, `embedded` is that program, and `adding` takes a bundle to machines over SSH and joins them.

The add-on changes a machine or a cluster only by running documented commands, such as `windlass join` and
`windlass upgrade`. Each of those can be repeated, so it keeps no state of its own.
"""
