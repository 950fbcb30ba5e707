"""The decisions of the scripts that run in an instance."""

import ast
import gzip
import io
from types import SimpleNamespace

import pytest

from windlass_postgres.manifests import scripts
from windlass_postgres.pod import instance, load_dump
from windlass_postgres.pod.archive import DAY_SECONDS, due_backup

DUMP = b"--\n-- PostgreSQL database dump\n--\n" + b"INSERT INTO t VALUES (1);\n" * 500
COMPLETE = DUMP + b"--\n-- PostgreSQL database dump complete\n--\n"


@pytest.mark.parametrize("name", scripts())
def test_an_older_python_can_read_a_script(name):
    assert ast.parse(scripts()[name], feature_version=(3, 11)).body


def test_an_unfinished_copy_cannot_confirm_a_commit(monkeypatch):
    for name in ("POD_IP", "POD_NAME", "SCOPE", "NAMESPACE"):
        monkeypatch.setenv(name, "x")
    assert "no-slot" in instance.configuration()["postgresql"]["basebackup"]


@pytest.fixture
def load(monkeypatch, tmp_path):
    def load(content, size=None):
        programs = []
        monkeypatch.setattr("sys.stdin", SimpleNamespace(buffer=io.BytesIO(content)))
        monkeypatch.setattr("subprocess.run", lambda line, **_: programs.append(line) or SimpleNamespace(returncode=0))
        load_dump.main(size or len(content), "app", str(tmp_path))
        assert {"--single-transaction", f"--command={load_dump.BEGIN}"} & set(programs[0])
        return programs[0][0]

    return load


@pytest.mark.parametrize(
    ("content", "program"),
    [(COMPLETE, "psql"), (gzip.compress(COMPLETE), "psql"), (b"SELECT 1;", "psql"), (b"PGDMP\1", "pg_restore")],
    ids=["plain", "gzip", "script", "custom"],
)
def test_a_dump_is_recognized_by_its_content(load, content, program):
    assert load(content) == program


@pytest.mark.parametrize(
    ("content", "size", "message"),
    [
        (DUMP, None, "incomplete"),
        (b"SELECT 1;", 99, "only 9 of the dump's 99 bytes"),
        (gzip.compress(COMPLETE)[:-9], None, "damaged"),
        (COMPLETE.decode().encode("utf-16"), None, "UTF-16"),
        (b"-- PostgreSQL database cluster dump\n", None, "pg_dumpall"),
    ],
    ids=["truncated", "interrupted", "gzip", "utf-16", "all"],
)
def test_no_part_of_a_bad_dump_is_loaded(load, content, size, message):
    with pytest.raises(SystemExit, match=message):
        load(content, size)


@pytest.mark.parametrize(
    ("days", "timeline", "expected"), [(0.5, 1, ""), (0.5, 2, "diff"), (1.5, 1, "diff"), (8, 1, "full")]
)
def test_backups_are_due_daily_and_after_a_failover(days, timeline, expected):
    backups = [{"type": "full", "timestamp": {"stop": 0}, "archive": {"stop": "000000010000000000000003"}}]
    assert due_backup(backups, f"{timeline:08X}", days * DAY_SECONDS) == expected
    assert due_backup([], "00000001", 0) == "full"
