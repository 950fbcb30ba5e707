"""The format of encrypted backups, and the memory that it takes."""

import io
import os
import tracemalloc

import orjson
import pytest

from windlass.errors import BackupError, CompactedError
from windlass.store.backup import encryption, files
from windlass.store.backup.encryption import EncryptingWriter, Kdf, decrypt, encrypt, is_intact
from windlass.store.backup.memory import spare_memory_bytes
from windlass.store.backup.transfer import verify
from windlass.store.memory import MemoryStore
from windlass.testing.clock import FakeClock

HEADER_OF_0_6_0 = b'{"format":"windlass-encrypted-backup","version":1,"salt":"814d83046214db23b5553b3013f20dde"}'
MESSAGE_OF_0_6_0 = "9fb2146ac40f08f68729b06b3ab93cd58615b272b121aa4b5aeaa36c944f291cc4e964e2"
MIB = 1 << 20


@pytest.fixture
def derivations(monkeypatch):
    """Record scrypt's parameters, and skip its work."""
    calls = []
    real = encryption.Scrypt

    def cheap(salt, length, n, r, p):
        calls.append((n, r, p))
        return real(salt, length=length, n=2, r=1, p=1)

    monkeypatch.setattr(encryption, "Scrypt", cheap)
    return calls


def encrypted(plain, kdf=Kdf.HKDF):
    file = io.BytesIO()
    writer = EncryptingWriter(file, {}, "words", kdf)
    writer.write(plain)
    writer.end()
    return file.getvalue()


@pytest.mark.long
def test_a_released_backup_opens():
    assert decrypt(HEADER_OF_0_6_0 + b"\n" + bytes.fromhex(MESSAGE_OF_0_6_0), "words") == (b"objects", {"a": b"key"})


@pytest.mark.parametrize(
    ("spare_bytes", "version", "parameters"), [(512 * MIB, 1, (2**17, 8, 1)), (511 * MIB, 2, (2**14, 8, 5))]
)
def test_a_command_writes_the_released_format_unless_memory_is_short(
    monkeypatch, derivations, spare_bytes, version, parameters
):
    monkeypatch.setattr(encryption, "spare_memory_bytes", lambda: spare_bytes)
    content = encrypt(b"objects", {"a": b"key"}, "words")
    assert orjson.loads(content.partition(b"\n")[0])["version"] == version
    assert decrypt(content, "words") == (b"objects", {"a": b"key"})
    assert derivations == [parameters] * 2


@pytest.mark.long
async def test_a_server_holds_neither_a_large_key_table_nor_the_backup_in_memory(tmp_path, derivations):
    store = MemoryStore()
    for number in range(512):
        await store.create(f"core/secrets/ns/{number}", os.urandom(64 << 10))
    tracemalloc.start()
    try:
        await files.save_backup(store, tmp_path / "file", FakeClock(), passphrase="words")
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < 2 * MIB
    assert derivations == [(2**14, 8, 5)]
    with files.open_backup(tmp_path / "file", lambda: "words") as (plain, _):
        assert verify(plain).objects == 512


async def test_a_repeated_attempt_has_another_key(tmp_path, monkeypatch):
    headers = []
    real = files.write_backup

    async def compacted_once(*arguments, **options):
        arguments[1].flush()
        headers.append(next(tmp_path.iterdir()).read_bytes().partition(b"\n")[0])
        if len(headers) == 1:
            raise CompactedError("too slow")
        return await real(*arguments, **options)

    monkeypatch.setattr(files, "write_backup", compacted_once)
    await files.save_backup(MemoryStore(), tmp_path / "file", FakeClock(), passphrase="words", kdf=Kdf.HKDF)
    assert len(set(headers)) == 2
    assert is_intact(tmp_path / "file", "words")


def test_every_cut_and_every_changed_byte_is_rejected(monkeypatch):
    monkeypatch.setattr(encryption, "READ_BYTES", 7)
    content = encrypted(b"objects")
    assert decrypt(content, "words") == (b"objects", {})
    for position, byte in enumerate(content):
        for damaged in (content[:position], content[:position] + bytes([byte ^ 1]) + content[position + 1 :]):
            with pytest.raises(BackupError):
                decrypt(damaged, "words")


@pytest.mark.usefixtures("derivations")
def test_a_cheaper_derivation_in_the_header_does_not_open_the_file():
    content = encrypted(b"objects", Kdf.SMALL_SCRYPT)
    with pytest.raises(BackupError, match="passphrase is wrong"):
        decrypt(content.replace(b'"scrypt"', b'"hkdf"'), "words")


@pytest.mark.parametrize(
    ("groups", "limits", "spare_mib"),
    [
        ("0::/a/b", {"a/b/memory.max": "max"}, 1000),
        ("0::/a/b", {"a/memory.max": 256 * MIB, "a/memory.stat": f"anon {100 * MIB}\nfile {150 * MIB}"}, 156),
        ("0::/", {"memory.max": 256 * MIB}, 256),
        (
            "4:memory:/a\n0::/",
            {"memory/a/memory.limit_in_bytes": 256 * MIB, "memory/a/memory.stat": f"total_rss {MIB}"},
            255,
        ),
    ],
)
def test_spare_memory_is_that_of_the_tightest_limit(tmp_path, groups, limits, spare_mib):
    texts = {"meminfo": "MemFree: 1 kB\nMemAvailable:  1024000 kB\n", f"{os.getpid()}/cgroup": groups, **limits}
    for name, text in texts.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(str(text))
    assert spare_memory_bytes(tmp_path, tmp_path) == spare_mib * MIB


@pytest.mark.usefixtures("derivations")
@pytest.mark.parametrize(
    ("saved", "used"),
    [
        ("Grüße\nnote\n".encode(), "Grüße".encode()),
        ("Grüße\r\n".encode("utf-8-sig"), "Grüße".encode()),
        ("Grüße\r\n".encode("utf-16"), "Grüße".encode("utf-16")),
        ("Grüße\n".encode("cp1252"), "Grüße".encode("cp1252")),
        (b"\x9c\0\xff\rrandom", b"\x9c\0\xff"),
    ],
)
def test_a_backup_opens_with_the_passphrase_file_that_it_was_made_with(tmp_path, saved, used):
    (tmp_path / "passphrase").write_bytes(saved)
    (tmp_path / "backup").write_bytes(encrypt(b"plain", {}, used.decode(errors="surrogateescape")))
    with files.open_backup(tmp_path / "backup", lambda: encryption.read_passphrase(tmp_path / "passphrase")) as (
        plain,
        _,
    ):
        assert plain.read() == b"plain"


@pytest.mark.usefixtures("derivations")
def test_the_error_names_the_encoding_as_a_cause(tmp_path):
    (tmp_path / "passphrase").write_text("words", "utf-16")
    with pytest.raises(BackupError, match="another encoding, such as UTF-16"):
        decrypt(encrypt(b"plain", {}, "words"), encryption.read_passphrase(tmp_path / "passphrase"))
