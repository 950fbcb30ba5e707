"""The table of pairs: each change, followed by a drill and by the restore of an earlier backup.

The changes of a row share a cluster. A step in parentheses only prepares the next one.
"""

TABLE = {
    "access": "add-user (add-user) renew-user remove-user rotate-ca",
    "workloads": "overwrite run compose-apply compose-up",
    "workers": "join move:worker remove",
    "network": "encrypt join-behind-nat rotate-keys",
    "plugins": "install-plugin (install-plugin) uninstall-plugin notify",
    "upgrade": "upgrade",
    "control-planes": "convert grow move:second replace-control-plane",
}


def steps_of(row):
    """A drill takes its own backup and must not affect the original, so one run of a change serves both pairs."""
    names = ["up"]
    for word in TABLE[row].split():
        if word.startswith("("):
            names.append(word.strip("()"))
        else:
            names += ["backup", word, "drill", "restore"]
    return names
