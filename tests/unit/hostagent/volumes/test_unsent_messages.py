"""The report of a volume's unsent files."""

from windlass.cli.local.datadir import DataDir
from windlass.plugin.interfaces.unsent_writes import UnsentWrites
from windlass.plugin.node_workers import holder_pod_spec
from windlass_cluster.volumes import describe_volumes
from windlass_hostagent.pods.volumes.unsent.condition import describe
from windlass_hostagent.pods.volumes.unsent.pod_end import writable_claims
from windlass_hostagent.pods.volumes.unsent.tracker import NOTES

CLAIM = {"namespace": "default", "name": "out"}


def test_nothing_unsent_is_no_report():
    assert describe(UnsentWrites(error="an old error"), "n1", CLAIM) is None


def test_file_names_stay_text_and_short():
    paths = ["\x1b[2J", "a\nb\udcff\u202e", "x" * 4000, *map("z{}".format, range(1000))]
    report = describe(UnsentWrites(paths, "\x07" * 4000), "n1", CLAIM)
    assert report.message.isprintable()
    assert "1003 files" in report.message
    assert len(report.message) < 1500
    assert report == describe(UnsentWrites(paths[::-1], "\x07" * 4000), "n1", CLAIM)


def test_every_sort_of_file_is_named_and_waiting_ones_give_the_reason():
    report = describe(UnsentWrites(["a"], "", ["b"], ["c"], "/kept"), "n1", CLAIM)
    assert report.reason == "Waiting"
    assert all(f"'{name}'" in report.message for name in ("a", "b", "c", "/kept"))


def test_a_purge_names_the_unsent_files(tmp_path):
    note = tmp_path / "agent/n1" / NOTES / "pvc-1"
    note.parent.mkdir(parents=True)
    note.write_text("default/out: 1 file")
    assert describe_volumes(DataDir(tmp_path)) == ["the unsent files of claim default/out: 1 file"]


def test_a_holder_does_not_wait_for_the_files_of_other_pods():
    holder = {"metadata": {"name": "backup"}, "spec": holder_pod_spec("out")}
    assert writable_claims(holder) == []
    holder["spec"]["containers"][0]["command"] = ["sleep"]
    assert len(writable_claims(holder)) == 1
