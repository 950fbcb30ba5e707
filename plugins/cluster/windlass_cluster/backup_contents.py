"""Edit a file of `windlass backup` before `windlass restore` reads it. The calls block.

`decrypt` returns the plain backup, and the files of the data directory by name. Of these, `OPTIONS_FILE` has the
options of `up` as JSON, `CONFIG_FILE` the configuration, and `INHERITED_FILE` the sections that a joined machine has
received.

Restore the result of `plan_recovery` with `--planned recovery` or `--planned drill`, so that no rule is applied twice.
"""

from windlass.store.backup.encryption import decrypt, encrypt
from windlass.store.backup.files import CONFIG_FILE, INHERITED_FILE, OPTIONS_FILE
from windlass_cluster.restoring.contents import Objects
from windlass_cluster.restoring.recovery import plan_recovery

__all__ = ["CONFIG_FILE", "INHERITED_FILE", "OPTIONS_FILE", "Objects", "decrypt", "encrypt", "plan_recovery"]
