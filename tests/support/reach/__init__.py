"""The rig of tests/e2e/test_who_reaches_what.py.

`lan` has the machines and their firewalls, `scene` what runs on them, and `probes` the connections.
"""
