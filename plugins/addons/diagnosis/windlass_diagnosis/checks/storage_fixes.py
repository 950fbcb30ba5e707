"""The fixes for the faults that storage drivers report in Events. Pure."""

CHECK_SERVER = "Check the volume's server, and the node's connection to it."
FIXES = {
    "the share is not mounted": "Mount the share on the node again, or restore its marker file.",
    "rejects the credentials": "Run `windlass storage add` again, with the current credentials.",
    "without an upload": "Make the program close the file, and leave it unchanged until it is uploaded. "
    "Keep logs and databases in a local or NFS StorageClass.",
    "free space of the node's disk": "Make the program write smaller files and close them, or enlarge the node's disk.",
    "recreate the pod": "Recreate the pods that have the stale mount.",
    "does not exist or is not a directory": "Mount the volume's disk on the node, or restore its files. "
    "If the claim has a volume backup, run `windlass volumes restore CLAIM --to CLAIM --overwrite`. "
    "To start empty, delete the claim and its pods.",
    "the node lacks": "Add what the node lacks.",
    "the server does not respond": CHECK_SERVER,
}


def storage_fix(message: str, default: str = CHECK_SERVER) -> str:
    """Return the fix for the fault in an Event's message."""
    return next((fix for fault, fix in FIXES.items() if fault in message), default)
