"""A package, so that the cluster stops when the tests of this folder end."""
