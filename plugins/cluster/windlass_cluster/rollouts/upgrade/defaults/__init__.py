"""Finds what this release's defaults would stop on a machine that still runs an earlier release.

The earlier release carries out the upgrade, and cannot know these defaults. So `machine.inspection` calls
`conflicts.find_conflicts` from the unpacked release, on every machine, before any of them switches. In an upgrade by
hand, `windlass restart` does that for its machine.

Each check is a module with a function `find(survey)`, which `conflicts.CHECKS` lists. It yields one message for each
thing that would stop working, with a remedy that the earlier release can carry out. `survey` reads the machine and the
cluster's objects. It leaves out those for which the administrator has accepted the new defaults.
"""
