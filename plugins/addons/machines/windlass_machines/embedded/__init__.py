"""The program in every bundle: `python3 BUNDLE install`, `load` and `show`.

It runs before Windlass is installed, so it imports only the standard library and this package. It also runs against a
cluster of an earlier release, so it passes a newer option only after it has checked the release.

`contents` has the file format. `installing` changes one machine, and `loading` changes a cluster.
"""
