"""`windlass restore` with its plan, over SQLite."""

import asyncio
import base64
import hashlib
import io
import shlex
import shutil
import sys
import tomllib
from contextlib import closing

import pytest

from tests.support.command_line import run_windlass
from tests.support.repository import ROOT
from tests.support.restores import item, restore_of, state
from tests.support.small_wheels import write_wheel
from windlass.apis.resources import CONFIGMAPS, NAMESPACES, SECRETS
from windlass.auth.pki import authority_hashes
from windlass.auth.service_accounts.keys import load_or_create
from windlass.cli.local.datadir import DataDir
from windlass.errors import BackupError
from windlass.store.backup import encryption, transfer
from windlass.store.backup.files import collect_keys
from windlass.store.backup.format import PART_BYTES
from windlass.store.identity import IDENTITY, Identity
from windlass.store.sqlite import SqliteStore
from windlass_backups.writers.home import is_copy, record_home
from windlass_cluster.backup_contents import Objects, plan_recovery
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.restoring.contents import encode_backup
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.model import Plugin, Rollout
from windlass_cluster.store.keys import REPLACED_FILE, TOKEN_KEY_FILE, install_keys
from windlass_history.server.database import Database
from windlass_history.server.recorder import FILE
from windlass_history.server.tables import Entry, Kind, Tables

USER = item(SECRETS, "kube-system/windlass-user-ann", type="windlass.dev/user", data={"digest": "YQ=="})
SETTINGS = item(CONFIGMAPS, "shop/settings")
CLUSTER = Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "", plugins_dirs="")
EXAMPLES = ROOT / "examples/plugins/one-file"


class Machine:
    def __init__(self, root):
        self.root = root
        self.pki = root / "pki"

    def run(self, command, *options):
        return run_windlass([command, self.root.parent / "backup", *options, "--data-dir", self.root], raises=True)

    def stored(self, replacement=None):
        """Return the store's contents, after replacing them if others are given."""

        async def work():
            store = SqliteStore(self.root / "state.db")
            await store.start()
            try:
                if replacement is not None:
                    await transfer.restore(store, io.BytesIO(encode_backup(replacement, "", 1, {})), force=True)
                return {one.key: one.value for one in (await store.list("")).items}
            finally:
                await store.close()

        return asyncio.run(work())

    def generate_keys(self):
        """Return the store's record of the new keys."""
        shutil.rmtree(self.pki, ignore_errors=True)
        issue_identities(DataDir(self.root), CLUSTER)
        return {IDENTITY: Identity(self.pki, self.authorities(), load_or_create(self.pki).key_id, ()).encode()}

    def authorities(self):
        return authority_hashes((self.pki / "ca.crt").read_bytes())

    def history(self, work, *arguments):
        with closing(Database(self.root / FILE, 1 << 30)) as database:
            return asyncio.run(database.run(work, *arguments))


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """It has a backup with the keys, and has since deleted a user and a ConfigMap."""
    monkeypatch.setattr(encryption, "SCRYPT_COST", 2)
    monkeypatch.setenv("WINDLASS_BACKUP_PASSPHRASE", "secret")
    machine = Machine(tmp_path / "data")
    identity = machine.generate_keys()
    CLUSTER.save(DataDir(machine.root))
    (machine.root / "used-stores").write_text("sqlite\n")
    machine.stored(state(USER, SETTINGS).encoded())
    machine.run("backup", "--include-keys")
    machine.stored(state().encoded() | identity)
    return machine


@pytest.mark.parametrize("cluster_uid", ["", "another cluster"])
def test_each_restore_prints_the_command_that_undoes_it(machine, cluster_uid):
    newer = state(item(SECRETS, "shop/newer", data={"password": "c3dvcmRmaXNo"}))
    if cluster_uid:
        newer.get(NAMESPACES, "kube-system")["metadata"]["uid"] = cluster_uid
    before = machine.stored(newer.encoded())
    *_, stop, _, undo, _ = machine.run("restore", "--force").stdout.split("`")
    assert stop == "windlass down --keep-pods --keep-store"
    machine.run("restore", "--force")
    assert not any("newer" in key for key in machine.stored())
    assert not any(b"c3dvcmRmaXNo" in path.read_bytes() for path in (machine.root / "store-backups").iterdir())
    run_windlass(shlex.split(undo)[1:], raises=True)
    assert before.items() <= machine.stored().items()


def test_nothing_is_restored_if_the_replaced_objects_cannot_be_saved(machine):
    before = machine.stored()
    (machine.root / "store-backups").touch()
    with pytest.raises(BackupError, match="Nothing was restored"):
        machine.run("restore", "--force")
    assert machine.stored() == before


def test_a_dry_run_prints_the_plan_that_the_restore_follows(machine):
    before = machine.stored()
    *plan, last = machine.run("restore", "--dry-run").stdout.splitlines()
    assert plan == [
        "plan:",
        "  bring back configmaps: shop/settings",
        "  keep users removed or renewed (see --allow-revoked-access): ann",
    ]
    assert last.endswith("nothing was changed")
    assert machine.stored() == before
    result = machine.run("restore", "--force")
    assert result.stderr.splitlines() == plan
    assert result.stdout.startswith("restored the keys and 4 objects")
    assert machine.stored() == state(SETTINGS).encoded()
    assert not (machine.root / "before-restore").exists()


def test_a_dry_run_on_a_new_machine_lists_the_access_and_creates_nothing(machine, tmp_path):
    assert "after the backup:\n  user ann" in Machine(tmp_path / "new").run("restore", "--dry-run").stdout
    assert not (tmp_path / "new").exists()


@pytest.mark.parametrize("is_copy_lost", [False, True])
def test_repeating_an_interrupted_restore_revives_nothing(machine, monkeypatch, is_copy_lost):
    async def fail(*_):
        raise BackupError("interrupted")

    with monkeypatch.context() as patch:
        patch.setattr(transfer, "_apply", fail)
        with pytest.raises(BackupError, match="interrupted"):
            machine.run("restore", "--force")
    if is_copy_lost:
        (machine.root / "before-restore").unlink()
        with pytest.raises(BackupError, match="repeat it there"):
            machine.run("restore", "--force", "--allow-old-volumes")
        assert "user ann" in machine.run("restore", "--force", "--allow-old-volumes", "--allow-revoked-access").stderr
    else:
        machine.run("restore", "--force")
        assert machine.stored() == state(SETTINGS).encoded()


def test_unreadable_objects_are_repaired(machine):
    machine.stored(state().encoded() | {"core/secrets/kube-system/windlass-user-ann": b"{"})
    assert "unreadable objects" in machine.run("restore", "--force").stderr
    assert machine.stored() == state(USER, SETTINGS).encoded()


@pytest.mark.long
@pytest.mark.parametrize("store", ["intact", "just restored", "lost", "started empty"])
def test_a_replaced_ca_returns_only_with_its_own_option(machine, store):
    old = machine.authorities()
    identity = machine.generate_keys()
    new = machine.authorities()
    contents = {"intact": state().encoded() | identity, "just restored": state().encoded(), "lost": {}}
    machine.stored(contents.get(store, identity))
    if store == "started empty":
        (machine.root / REPLACED_FILE).write_text(min(old))
    result = machine.run("restore", "--force")
    assert "keep the present CA" in result.stderr
    assert result.stdout.startswith("restored 4 objects")
    assert machine.authorities() == new
    machine.run("restore", "--force", "--allow-old-keys")
    assert machine.authorities() == old


def test_replaced_keys_are_not_installed_alone_or_in_place_of_lost_ones(machine):
    machine.stored(state().encoded() | machine.generate_keys())
    with pytest.raises(BackupError, match="--allow-old-keys"):
        machine.run("restore", "--force", "--keys-only")
    shutil.rmtree(machine.pki)
    with pytest.raises(BackupError, match="--allow-old-keys"):
        machine.run("restore", "--force")


@pytest.mark.parametrize("is_elsewhere", [False, True])
def test_old_keys_put_only_a_copy_on_standby(machine, tmp_path, is_elsewhere):
    record_home(machine.root)
    (tmp_path / "backup").unlink()
    machine.run("backup", "--include-keys")
    if is_elsewhere:
        machine = Machine(shutil.copytree(machine.root, tmp_path / "copy"))
    (machine.root / TOKEN_KEY_FILE).unlink()
    load_or_create(machine.pki)
    assert "replace the CA and the keys" in machine.run("restore", "--force", "--allow-old-keys").stderr
    assert is_copy(machine.root) is is_elsewhere


def test_force_replaces_the_keys_of_a_directory_that_never_had_a_store(machine):
    own = machine.authorities()
    machine.generate_keys()
    machine.stored({})
    (machine.root / "used-stores").unlink()
    machine.run("restore", "--force")
    assert machine.authorities() == own


def test_a_newer_token_key_stays_after_the_loss_of_the_store(machine):
    (machine.root / TOKEN_KEY_FILE).unlink()
    newer = load_or_create(machine.pki).key_id
    machine.stored({})
    (machine.root / "used-stores").unlink()
    machine.run("restore", "--force")
    assert load_or_create(machine.pki).key_id == newer


@pytest.mark.parametrize("has_other_cluster", [False, True])
def test_force_replaces_keys_that_the_cluster_never_had(machine, has_other_cluster):
    own = machine.authorities()
    identity = machine.generate_keys()
    if has_other_cluster:
        machine.stored(identity)
    assert ("another cluster" in machine.run("restore", "--force").stderr) is has_other_cluster
    assert machine.authorities() == own


def test_a_dropped_token_key_is_not_written_again(machine):
    dropped = machine.pki / "service-account-old.pub"
    dropped.touch()
    machine.run("backup", "--include-keys")
    dropped.unlink()
    machine.run("restore", "--force")
    assert not dropped.exists()


def test_usage_records_reach_a_new_machine_and_do_not_go_back(machine, tmp_path):
    entry = Entry(Kind.MEASUREMENT, "pod", "", 1, "shop", 1, {"cpu": 2})
    machine.history(Tables.put, [entry])
    assert "changes" not in machine.run("backup").stdout
    machine.history(Tables.remove, Kind.MEASUREMENT, ["pod"])
    for target, expected in ((machine, []), (Machine(tmp_path / "new"), [entry])):
        target.run("restore", "--force")
        assert target.history(Tables.of_kind, Kind.MEASUREMENT) == expected


def test_a_damaged_history_does_not_prevent_a_backup(machine):
    (machine.root / FILE).parent.mkdir()
    (machine.root / FILE).write_bytes(b"damaged" * 100)
    assert "lacks the files of windlass-history" in machine.run("backup").stderr


def test_saved_files_of_any_size_are_no_objects():
    saved = {"a/empty": b"", "a/größer": bytes(PART_BYTES) + b"end"}
    objects = Objects(io.BytesIO(encode_backup({}, "", 1, saved)))
    assert objects.saved == saved
    assert objects.encoded() == {}


@pytest.mark.long
def test_a_drill_applies_third_parties_rules_and_names_those_without(tmp_path):
    for name in ("invoices.py", "container_log.py"):
        shutil.copyfile(EXAMPLES / name, tmp_path / name)
    CLUSTER.save(DataDir(tmp_path))
    files = {
        "cluster.json": (tmp_path / "cluster.json").read_bytes(),
        "config.toml": f"plugins.directories = ['{tmp_path}']".encode(),
    }
    restore = restore_of([item(SECRETS, "invoices/mail")], None, is_drill=True)
    assert plan_recovery(restore, files, {"gone/file": b""}) == [
        "plan:",
        "  remove mail passwords: invoices/mail",
        "warning: plugin container-log has no restore rules, so the drill does not silence it",
        "warning: the files of gone are not restored, because its plugin is not loaded",
    ]
    source = (EXAMPLES / "invoices.py").read_text()
    (tmp_path / "invoices.py").write_text(source.replace("silence=silence", "silence=lambda _: 1 / 0"))
    with pytest.raises(BackupError, match="rules invoices failed, and nothing was changed: ZeroDivisionError"):
        plan_recovery(restore, files, {})


@pytest.mark.long
def test_a_backup_loses_the_settings_that_no_longer_exist(machine, tmp_path):
    files = collect_keys(machine.root, None)
    files["config.toml"] = b"""
        hostagent = {verify_pull_credentials = true, max_pods = 7}
        plugins.config.windlass-admission.strict_validation = true
        plugins.config.windlass-api-metrics.lowercase_verbs = true
        plugins.allow_deprecated = ["old"]
        plugins.config.windlass-devices-claims.granular_status_authorization = true
    """
    plan_recovery(restore_of([], None), files, {})
    install_keys(DataDir(tmp_path / "new"), files, "")
    sections = {"windlass-admission": {}, "windlass-devices-claims": {}}
    assert tomllib.loads((tmp_path / "new/config.toml").read_text()) == {
        "hostagent": {"max_pods": 7},
        "plugins": {"config": sections},
    }


@pytest.mark.parametrize("content", [b"hostagent.max_pods = 7  # small", b"[invalid"])
def test_another_configuration_is_restored_unchanged(tmp_path, content):
    install_keys(DataDir(tmp_path), {"config.toml": content}, "")
    assert (tmp_path / "config.toml").read_bytes() == content


@pytest.mark.long
def test_a_drill_needs_the_rules_of_the_plugins_in_the_backup(tmp_path):
    wheel = write_wheel(tmp_path, "invoices", "1", plugin=(EXAMPLES / "invoices.py").read_text())
    content = wheel.read_bytes()
    file = {"filename": wheel.name, "sha256": hashlib.sha256(content).hexdigest(), "size": len(content)}
    plugin = Plugin(
        "invoices", "1", entry_points=("invoices",), builds=({"files": [file]},), config={"windlass-audit": {}}
    )
    rollout = item(wire.ROLLOUTS, wire.NAME, spec=wire.encode(Rollout(plugins=(plugin,), accepts_new_machines=True)))
    chunk = item(wire.CHUNKS, f"{file['sha256']}-0", data=base64.b64encode(content).decode())
    CLUSTER.save(DataDir(tmp_path))
    files = {"cluster.json": (tmp_path / "cluster.json").read_bytes()}
    with pytest.raises(BackupError, match="cannot load the cluster's plugins to silence them"):
        plan_recovery(restore_of([rollout], None, is_drill=True), files, {})
    path = list(sys.path)
    restore = restore_of([rollout, chunk, item(SECRETS, "invoices/mail")], None, is_drill=True)
    plan_recovery(restore, files, {})
    assert sorted(restore.notes) == ["remove mail passwords: invoices/mail", "turn off the audit log"]
    assert sys.path == path
