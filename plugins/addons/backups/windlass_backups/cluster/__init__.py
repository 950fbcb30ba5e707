"""The cluster's own backup in a repository, and the restore of everything on a new machine.

The backup is the file that `windlass backup --include-keys` writes, encrypted with the user's password, which nodes do
not have. A restore edits its objects before any process sees them: the lost machines are removed, and each claim that
was on one names its last good backup as its `dataSourceRef`. Such a claim stays Pending until it is filled, so no pod
can start on an empty volume, and the controllers finish the work even if the command does not.
"""
