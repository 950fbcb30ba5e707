"""`windlass backup` and `windlass restore` over SQLite."""

import asyncio
import os
import re
import shutil
import stat
from unittest import mock

import orjson
import pytest

from tests.support import stored
from tests.support.command_line import run_windlass
from tests.support.terminal import CTRL_C, CTRL_D, on_terminal
from windlass.cli.local.datadir import DataDir
from windlass.errors import BackupError, ConfigError, CorruptStoreError, UnusableStoreError
from windlass.store.backup import encryption
from windlass.store.identity import IDENTITY
from windlass.store.sqlite import SqliteStore
from windlass_api.services.server_leases import LABELS, PREFIX
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.processes import ProcessTable


def run(*arguments):
    return run_windlass(arguments, raises=True)


def in_store(root, work):
    async def opened():
        store = SqliteStore(root / "state.db")
        await store.start()
        try:
            return await work(store)
        finally:
            await store.close()

    return asyncio.run(opened())


@pytest.fixture
def filled(tmp_path):
    async def fill(store):
        for number in range(3):
            await store.create(f"core/secrets/ns/s{number}", orjson.dumps({"metadata": {"name": f"s{number}"}}))

    in_store(tmp_path / "old", fill)
    return tmp_path / "old"


def keys(root):
    async def read(store):
        return [one.key for one in (await store.list("")).items]

    return in_store(root, read)


def test_there_and_back(filled, tmp_path):
    file = tmp_path / "all.backup"
    told = run("backup", file, "--data-dir", filled).output
    assert "3 objects at revision 3" in told
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert {path.name for path in tmp_path.iterdir()} == {"all.backup", "old"}
    told = run("restore", file, "--data-dir", tmp_path / "new").output
    assert told.startswith("restored 3 objects at revision 3")
    assert keys(tmp_path / "new") == keys(filled)
    with pytest.raises(BackupError, match="--force"):
        run("restore", file, "--data-dir", tmp_path / "new")
    told = run("restore", file, "--data-dir", tmp_path / "new", "--force", "--store", "sqlite").output
    result, undo = told.splitlines()
    assert result.endswith("start the cluster with `windlass up` and the same --store")
    assert undo.endswith("` with the same --store")


def test_the_api_servers_of_a_backup_are_not_restored_as_endpoints(filled, tmp_path):
    wanted = keys(filled)
    lease = {"metadata": {"name": "apiserver-lost", "labels": LABELS}, "spec": {"holderIdentity": "192.0.2.2:6443"}}
    in_store(filled, lambda store: store.create(f"{PREFIX}lost", orjson.dumps(lease)))
    run("backup", tmp_path / "f", "--data-dir", filled)
    run("restore", tmp_path / "f", "--data-dir", tmp_path / "new")
    assert keys(tmp_path / "new") == wanted


def test_a_failed_backup_leaves_nothing(tmp_path):
    with pytest.raises(ConfigError, match="no cluster in"):
        run("backup", tmp_path / "f", "--data-dir", tmp_path / "none")
    with pytest.raises(ConfigError, match="memory store"):
        run("backup", tmp_path / "f", "--store", "memory", "--data-dir", tmp_path)
    assert not list(tmp_path.iterdir())


def test_no_restore_under_a_running_server(filled, tmp_path):
    run("backup", tmp_path / "f", "--data-dir", filled)
    data_dir = DataDir(filled)
    data_dir.prepare()
    processes = ProcessTable(data_dir.run, data_dir.logs)
    processes.start("apiserver", ["sleep", "600"])
    try:
        with pytest.raises(ConfigError, match="the API server is running"):
            run("restore", tmp_path / "f", "--force", "--data-dir", filled)
    finally:
        processes.stop("apiserver", 5)


@pytest.mark.parametrize("content", [b"", b"not a database" * 100])
def test_force_moves_a_corrupt_database_aside(filled, tmp_path, content):
    file, wanted = tmp_path / "all.backup", keys(filled)
    run("backup", file, "--data-dir", filled)
    (filled / "state.db").write_bytes(content)
    for command in ("backup", "restore"):
        with pytest.raises(CorruptStoreError, match="--force"):
            run(command, file, "--data-dir", filled)
    assert "moved the corrupt" in run("restore", file, "--force", "--data-dir", filled).output
    assert [path.read_bytes() for path in filled.glob("state.db.corrupt-*Z")] == [content]
    assert keys(filled) == wanted


def test_the_lost_database_of_a_cluster_of_the_release_stops_up_and_backup(tmp_path):
    data_dir = DataDir(tmp_path / "d")
    data_dir.prepare()
    data_dir.agent("node1").mkdir()
    shutil.copy(stored.RELEASE / "cluster.json", data_dir.root)
    for command in (["backup", tmp_path / "f"], ["up"]):
        with pytest.raises(UnusableStoreError, match=r"state.db is missing.*windlass restore"):
            run(*command, "--data-dir", data_dir.root)
    assert (data_dir.database.exists(), list(data_dir.run.iterdir())) == (False, [])


def test_the_identity_is_not_in_a_backup_and_can_be_reset(filled, tmp_path):
    wanted = keys(filled)
    in_store(filled, lambda store: store.create(IDENTITY, b"{}"))
    assert "3 objects" in run("backup", tmp_path / "f", "--data-dir", filled).output
    assert run("reset-identity", "--data-dir", filled).output.startswith("removed the identity")
    assert keys(filled) == wanted


def files(directory):
    return {path.relative_to(directory): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


class TestKeys:
    @pytest.fixture
    def file(self, filled, tmp_path, monkeypatch):
        monkeypatch.setattr(encryption, "SCRYPT_COST", 16)
        config = tmp_path / "windlass.toml"
        config.write_text("[plugins]\n")
        cluster = Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "", config=str(config))
        issue_identities(DataDir(filled), cluster)
        cluster.save(DataDir(filled))
        (tmp_path / "passphrase").write_text("Grüße\n")
        passphrase = ("--passphrase-file", tmp_path / "passphrase")
        assert (
            "encrypted, with keys"
            in run("backup", tmp_path / "f", "--include-keys", *passphrase, "--data-dir", filled).output
        )
        config.unlink()
        monkeypatch.setenv("WINDLASS_BACKUP_PASSPHRASE", "Grüße")
        return tmp_path / "f"

    def test_the_backup_is_enough_for_a_new_machine(self, file, filled, tmp_path):
        new = DataDir(tmp_path / "new")
        run("restore", file, "--data-dir", new.root)
        assert (keys(new.root), files(new.pki)) == (keys(filled), files(filled / "pki"))
        assert (Cluster.load(new).port, Cluster.load(new).config) == (7443, str(new.root / "config.toml"))
        assert (new.root / "config.toml").read_text() == "[plugins]\n"
        assert {stat.S_IMODE(path.stat().st_mode) for path in new.root.rglob("*")} == {0o600, 0o700}

    def test_a_wrong_or_missing_passphrase_changes_nothing(self, file, tmp_path, monkeypatch):
        for passphrase, error in (("other", "the passphrase is wrong"), ("", "pass --passphrase-file")):
            monkeypatch.setenv("WINDLASS_BACKUP_PASSPHRASE", passphrase)
            with pytest.raises(BackupError, match=error):
                run("restore", file, "--data-dir", tmp_path / "new")
        assert not (tmp_path / "new").exists()

    def test_other_keys_are_replaced_only_by_force_and_kept(self, file, filled, tmp_path):
        new = DataDir(tmp_path / "new")
        issue_identities(new, Cluster("sqlite", "hollow", 7443, "n2", "127.0.0.1", ""))
        before = files(new.pki)
        with pytest.raises(BackupError, match=r"ca.crt differs from the backup"):
            run("restore", file, "--data-dir", new.root)
        run("restore", file, "--keys-only", "--force", "--data-dir", new.root)
        assert [files(path) for path in new.root.glob("pki.replaced-*")] == [before]
        assert (files(new.pki), new.database.exists()) == (files(filled / "pki"), False)

    def test_another_token_key_is_replaced_with_keys_only(self, file, filled):
        before = files(filled / "pki")
        (filled / "pki/service-account.key").write_text("another")
        run("restore", file, "--force", "--data-dir", filled)
        assert (filled / "pki/service-account.key").read_text() == "another"
        run("restore", file, "--keys-only", "--force", "--data-dir", filled)
        assert files(filled / "pki") == before

    def test_a_joined_control_plane_keeps_the_clusters_settings(self, file, filled, tmp_path):
        old, new = DataDir(filled), DataDir(tmp_path / "new")
        old.inherited.write_text("{}")
        Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "", inherited=str(old.inherited)).save(old)
        with mock.patch.dict(os.environ):  # the commands export the file's path
            run("backup", file, "--include-keys", "--data-dir", filled)
        old.inherited.unlink()
        with mock.patch.dict(os.environ):
            run("restore", file, "--data-dir", new.root)
        assert Cluster.load(new).inherited == str(new.inherited)

    def test_keys_can_be_skipped(self, file, filled, tmp_path):
        run("restore", file, "--skip-keys", "--data-dir", tmp_path / "new")
        assert (keys(tmp_path / "new"), files(tmp_path / "new/pki")) == (keys(filled), {})

    def test_a_file_outside_the_data_directory_is_rejected(self, file, tmp_path):
        backup, _ = encryption.decrypt(file.read_bytes(), "Grüße")
        file.write_bytes(encryption.encrypt(backup, {"pki/../../outside": b""}, "Grüße"))
        with pytest.raises(BackupError, match="unexpected file"):
            run("restore", file, "--data-dir", tmp_path / "new")

    def test_a_newer_format_is_rejected(self, file, tmp_path):
        file.write_bytes(re.sub(rb'"version":\d', b'"version":3', file.read_bytes(), count=1))
        with pytest.raises(BackupError, match="has version 3"):
            run("restore", file, "--data-dir", tmp_path / "new")


@pytest.mark.long
def test_the_passphrase_is_typed_twice_and_never_shown(filled, tmp_path):
    issue_identities(DataDir(filled), Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", ""))
    file = tmp_path / "all.backup"
    typed = ("Passphrase: ", "open sesame again\n")
    replies = [typed, ("confirmation: ", "a typo\n"), typed, ("confirmation: ", typed[1])]
    saved = on_terminal(["backup", file, "--include-keys", "--data-dir", filled], *replies, redirect=["stderr"])
    assert "do not match" in saved.screen
    assert "encrypted" in saved.screen
    restored = on_terminal(["restore", file, "--skip-keys", "--data-dir", tmp_path / "new"], typed)
    assert "sesame" not in saved.screen + saved.redirected + restored.screen
    assert keys(tmp_path / "new") == keys(filled)


@pytest.mark.parametrize("key", [CTRL_C, CTRL_D])
def test_no_backup_is_written_if_the_prompt_is_left(filled, tmp_path, key):
    issue_identities(DataDir(filled), Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", ""))
    file = tmp_path / "all.backup"
    session = on_terminal(["backup", file, "--include-keys", "--data-dir", filled], ("Passphrase: ", key))
    assert (session.exit_code, session.is_restored, file.exists()) == (1, True, False)
