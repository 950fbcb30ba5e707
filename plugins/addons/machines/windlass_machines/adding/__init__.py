"""`windlass machines add`: check machines over SSH, install this release on them, and join them.

`ssh` is the connection, `checks` decides whether a machine can be a node, `installers` provides the bundle for it, and
`steps` changes it. Nothing changes on a machine that fails its check, and every later step can be repeated.
"""
