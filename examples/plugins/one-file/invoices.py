"""The restore rules of a plugin that sends invoices. It has a counter, a ledger file, a Lease and a mail password."""

from windlass import hookimpl
from windlass.apis.resources import CONFIGMAPS, LEASES, SECRETS
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.restore import RestoreRules

LEDGER = "invoices.csv"


def is_ours(obj):
    """Select the plugin's objects."""
    return obj["metadata"].get("namespace") == "invoices"


def save(data_dir):
    """Put the ledger into every backup."""
    if (data_dir / LEDGER).exists():
        yield LEDGER, (data_dir / LEDGER).read_bytes()


def load(restore):
    """Write the ledger, unless this machine still has it."""
    if LEDGER in restore.saved and not (restore.data_dir / LEDGER).exists():
        write_atomically(restore.data_dir / LEDGER, restore.saved[LEDGER], sync=True)


def keep(restore):
    """Never use an invoice number twice."""
    restore.note("keep invoice counters", restore.keep_existing(CONFIGMAPS, is_ours))


def forget_machines(restore):
    """Do not wait for a lost machine's Lease."""
    restore.remove_all(LEASES, is_ours)


def silence(restore):
    """Send no mail in a drill."""
    restore.note("remove mail passwords", restore.remove_all(SECRETS, is_ours))


@hookimpl
def register_restore_rules():
    return [RestoreRules("invoices", save=save, load=load, keep=keep, forget_machines=forget_machines, silence=silence)]
