"""Upgrading and restarting Windlass itself, as two kinds of step in a rollout.

`checks` and `defaults` decide whether one may start, `installation` replaces the files, and `machine.releases` has the
steps. `machine.by_hand` gives `windlass restart` the same checks.

Dependencies that a machine lacks are resolved once with the user's pip configuration, and reach the machines through
the cluster. Windlass itself never comes from a package index. Every machine runs the new release's `plugins check`
before any switches. A runtime's daemon and `windlass up --foreground` keep the previous version until their next start.

A machine whose process does not come back switches back by itself, and so does one that loses power during its turn;
then all others do. The way back does not restore the backup, so it loses no write.
"""
