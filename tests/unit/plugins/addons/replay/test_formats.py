"""The built-in trace formats, and the Nodes and Pods that their workloads become."""

import gzip
import runpy
import tracemalloc
from pathlib import Path

import pytest

from tests.support.repository import ROOT
from windlass.errors import WindlassError
from windlass.plugin.traces import TraceNode, TraceTask
from windlass_kinds.objects.devices import device_share
from windlass_kinds.objects.pods import matches_node, pod_requests
from windlass_replay.traces import loading
from windlass_replay.traces.objects import GPU, node_object, pod_object
from windlass_replay.traces.plugin import register_trace_formats

GIB = 2**30
NODES = "node,cpu,memory,gpus,model\na,8,32Gi,2,T4\n"
OPENB_NODES = "sn,cpu_milli,memory_mib,gpu,model\na,8000,32768,2,T4\nb,4000,1024,0,\n"
OPENB_TASKS = """\
name,cpu_milli,memory_mib,num_gpu,gpu_milli,gpu_spec,qos,pod_phase,creation_time,deletion_time,scheduled_time
share,1000,1024,1,460,T4|A10|T4,LS,Running,10,100,30
pending,2000,2048,2,1000,,BE,Pending,20,50,
plain,500,0,0,0,,BE,Running,,,
"""
TASKS = """\
task,cpu,memory,gpus,model,arrival,duration,estimate,priority,pods,queue
größe,500m,1Gi,0.25,T4,90,1h30m,02:00:00,-5,3,lab
plain,1.5,,,,,,,,,
"""
EXPECTED_TASKS = [
    TraceTask("größe", 500, GIB, 1, 250, ("T4",), 90, 5400, 7200, -5, 3, "lab"),
    TraceTask("plain", 1500),
]


@pytest.fixture
def load(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def load(*contents, registrations=None):
        names = [f"file{number}" for number in range(len(contents))]
        for name, content in zip(names, contents, strict=True):
            Path(name).write_bytes(content if isinstance(content, bytes) else content.encode())
        formats = {entry.name: entry.build({}) for entry in registrations or register_trace_formats()}
        return loading.load_workload(names, formats)

    return load


def job(number, *, submit=0, run=60, allocated=4, requested=-1, estimate=-1, memory=-1, status=1, queue=-1):
    fields = number, submit, 5, run, allocated, -1, -1, requested, estimate, memory, status, 1, 1, -1, queue, -1, -1, -1
    return "  " + "  ".join(map(str, fields)) + "\n"


def test_openb_files_are_recognized_in_any_order(load):
    workload = load(OPENB_TASKS, OPENB_NODES)
    assert workload.nodes == [TraceNode("a", 8000, 32 * GIB, 2, "T4"), TraceNode("b", 4000, GIB)]
    assert workload.tasks == [
        TraceTask("share", 1000, GIB, 1, 460, ("A10", "T4"), 10, 70),
        TraceTask("pending", 2000, 2 * GIB, 2, arrival_seconds=20, duration_seconds=30),
        TraceTask("plain", 500),
    ]


def test_an_openb_variant_may_lack_columns_and_have_others(load):
    tasks = load(OPENB_NODES, ",num_gpu,cpu_milli,owner\n0,1.0,250.0,me\n").tasks
    assert tasks == [TraceTask("task-2", 250, 0, 1)]


def test_a_pod_has_its_tasks_share_and_models(load):
    workload = load(OPENB_NODES, OPENB_TASKS)
    share, whole, plain = (pod_object(task, task.name) for task in workload.tasks)
    assert [device_share(pod) for pod in (share, whole, plain)] == [(GPU, 460), None, None]
    assert pod_requests(whole["spec"]) == {"cpu": 2000, "memory": 2 * GIB, GPU: 2}
    assert [matches_node(share["spec"], node_object(node)) for node in workload.nodes] == [True, False]


@pytest.mark.parametrize(
    "content",
    [
        TASKS,
        TASKS.replace("\n", "\r\n").encode("utf-8-sig"),
        TASKS.replace("\n", "\r"),
        TASKS.replace(",", "\t").encode("utf-16"),
        TASKS.replace(",", ";").replace(".", ",").encode("utf-8-sig"),
        "sep=;\n" + TASKS.replace(",", ";") + ";;;;\n# the end\n",
        "Jobs of March\n\n" + TASKS.replace("\n", "\n\n").replace(",", " , "),
        TASKS.replace("task,cpu", '"Task","CPU"').replace("1Gi", "1 GiB").replace("1h30m", "1h 30m"),
        gzip.compress(TASKS.encode(), mtime=0),
    ],
    ids=["plain", "windows", "mac", "unicode-text", "german-excel", "sep-line", "title", "typed", "gzip"],
)
def test_a_csv_is_read_however_it_was_saved(load, content):
    assert load(NODES, content).tasks == EXPECTED_TASKS


def test_a_row_of_nodes_may_have_a_count_and_arrivals_may_be_dates(load):
    workload = load(
        "node,cpu,count\nn,2,10\n", "task,cpu,arrival\n#1,1,2025-03-01 14:30:00\n#2,1,2025-03-01T15:31:00+01:00\n"
    )
    assert [node.name for node in workload.nodes] == [f"n-{number:02}" for number in range(10)]
    assert workload.tasks[1].arrival_seconds - workload.tasks[0].arrival_seconds == 60


@pytest.mark.parametrize(
    ("cells", "seconds"),
    [(("0", "45717.5"), [0, 45717.5]), (("45717s", "45718"), [45717, 45718]), (("0.5", "12.3456"), [0.5, 12.3456])],
)
def test_seconds_are_not_mistaken_for_days(load, cells, seconds):
    tasks = load(NODES, "task,cpu,arrival\n" + "".join(f"a,1,{cell}\n" for cell in cells)).tasks
    assert [task.arrival_seconds for task in tasks] == seconds


def test_a_small_file_takes_little_memory(load):
    load(NODES, TASKS)  # imports the formats
    tracemalloc.start()
    try:
        load(NODES, gzip.compress(TASKS.encode()))
        assert tracemalloc.get_traced_memory()[1] < 2**24
    finally:
        tracemalloc.stop()


def test_a_misspelled_column_is_reported(load):
    [(reason, count)] = load(NODES, "task,cpu,gpu\na,1,2\nb,1,\n").skipped.items()
    assert reason.startswith("file1: values in the column 'gpu' (known: task, cpu, memory, gpus,")
    assert count == 1


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("task,cpu\n\na,two\n", "file1, line 3, column cpu: expected a number .* found 'two'"),
        ("task,cpu\na,n/a\n", "line 2, column cpu: expected a number of CPUs"),
        ("task,cpu\na,1\nTotal,1\n", "line 3: a row of totals"),
        ("task,cpu\na,-1\n", "line 2, column cpu: expected a number of at least 0"),
        ("task,cpu\na,1e999\n", "line 2, column cpu"),
        ("task;cpu;duration\na;1;1.234\n", "column duration: expected a number that cannot be read in two ways"),
        ("task,cpu,memory\na,1,16\n", "column memory: expected a size with a unit"),
        ("task,cpu,memory\na,1,512m\n", "column memory: expected a size with a unit"),
        ("task,cpu,gpus\na,1,1.5\n", "column gpus: expected a whole number up to 1024, or a share below 1"),
        ("task,cpu,duration\na,1,1:30\n", "column duration: expected seconds, or a duration such as"),
        ("task,cpu,arrival\na,1,2025-13-01\n", "column arrival: expected a time such as"),
        ("task,cpu,arrival\na,1,01/03/2025 14:30\n", "column arrival: expected a time such as 2025-03-01"),
        ("task,cpu,pods\na,1,1000000\n", "column pods: expected at most 10000"),
        ("task,cpu,pods\n" + "a,1,10000\n" * 201, "file1 has 2,010,000 pods, but the limit is 2,000,000"),
        ("node,cpu,count\n" + "a,1,10000\n" * 5000, "file1 has 50,000,000 nodes, but the limit is 100,000"),
        ("node,cpu,gpus,count\nn,1,1024,1000\n", "file1 has 1,024,000 GPUs"),
        ("task,cpu\na,1e15\n", "file1, task 'a': cpu_millis must be 0 to"),
        ("sn,cpu_milli,memory_mib,gpu\nb,1,1e15,0\n", "file1, node 'b': memory_bytes must be 0 to"),
        ("; MaxProcs: 1000000000000\n" + job(1), "file1, node 'machine': cpu_millis must be 0 to"),
        (job(1, memory=10**15), "file1, task '1': memory_bytes must be 0 to"),
        ("task,cpu,arrival\na,1,45717.60417\nb,1,45718\n", "line 2, column arrival: .* date serial .*yyyy-mm-dd"),
        ("task;cpu;arrival\na;1;2025-03-01\nb;1;45717,5\n", "line 3, column arrival: .* date serial"),
        ("task,cpu,duration\na,1,1.5\nb,1,0.041666667\n", "line 3, column duration: .* fraction of a day"),
        ("task,cpu,queue\na,1,my lab\n", "column queue: expected a name"),
        ("task,cpu\na,0,5\n", "line 2: 3 cells, but the header has 2"),
        ('task,cpu\n"a,1\n', "line 2: .*check the quotes"),
        ("task,cpu,cpu\na,1,2\n", "line 1: the header has the column cpu twice"),
        ("name,cpu_milli\na,1\n", "line 1: the header has no column num_gpu"),
        ("name,cpu_milli,num_gpu\na,12", "line 2, column num_gpu: expected a whole number"),
        ("cpu_milli,num_gpu,gpu_milli\n1,1,1500\n", "column gpu_milli: expected at most 1000"),
        ("; Version: 2.2\n1 0 5 60\n", "line 2: 4 fields, but a job has 18"),
        (job(1) + job(2, run="x"), "line 2, column run time"),
        ("task,cpu\n", "no tasks in file0, file1"),
        (job(1, run=-1), "file1: jobs without a submit time or a run time: 1 skipped"),
        (NODES + "b,1,,,\n" + "c,,,,\n", "line 4, column cpu"),
        ("name,cpu\na,1\n", r"none of the trace formats \(recording, openb, swf, csv\): it starts with 'name,cpu'"),
        ("\n", "file1 is empty"),
        (b"\0\xff\x1b" * 9, "save the file as UTF-8"),
        (TASKS.encode("cp1252"), "line 2: byte 0xf6 is not valid UTF-8; save the file as UTF-8"),
        (b"PK\x03\x04", "save the sheet as CSV"),
        (gzip.compress(TASKS.encode(), mtime=0)[:-20], "damaged gzip file"),
        ('{"windlassRecording":2}\n', "newer version of Windlass"),
        ('{"windlassRecording":1}\n{"seconds":\n', "line 2: not a valid record"),
        ('{"windlassRecording":1}\n{"seconds":0,"object":{"metadata":{"uid":"a"}}}\n', "line 2: not a valid record"),
    ],
    ids=lambda value: repr(value)[:60],
)
def test_bad_input_is_rejected_with_its_place(load, content, message):
    with pytest.raises(WindlassError, match=message):
        load(NODES, content)


def test_missing_inputs_and_repeated_nodes_are_rejected(load):
    with pytest.raises(WindlassError, match="no nodes in file0; add a file of nodes"):
        load(job(1))
    with pytest.raises(WindlassError, match="the node 'a' is listed 2 times"):
        load(NODES, NODES, TASKS)
    with pytest.raises(WindlassError, match="cannot read absent: No such file"):
        loading.load_workload(["absent"], {})
    with pytest.raises(WindlassError, match="unblock the plugin windlass-scheduler-traces"):
        loading.load_workload(["file0"], {})


def test_the_size_limit_applies_after_decompression(load, monkeypatch):
    monkeypatch.setattr(loading, "MAX_FILE_BYTES", 1000)
    with pytest.raises(WindlassError, match="is larger than"):
        load(gzip.compress(b"\n" * 2000))


def test_swf_has_the_machine_of_its_header_and_the_jobs_that_ran(load):
    header = "; Version: 2.2\n; MaxNodes: 4\n; MaxProcs: 16 (8 8)\n;\n"
    workload = load(
        header
        + job(1, estimate=600, memory=1024, queue=2)
        + job(2, submit=7, run=1.5, allocated=-1, requested=2, status=0)
        + job(3, run=90, estimate=60, status=5)
        + job(4, run=-1, status=5)
        + job(5, run=0, status=5)
        + job(6, allocated=-1)
        + job(7, allocated=17)
    )
    assert workload.nodes == [TraceNode("machine", 16_000)]
    assert workload.tasks == [
        TraceTask("1", 4000, 4 * 2**20, arrival_seconds=0, duration_seconds=60, estimate_seconds=600, queue="swf"),
        TraceTask("2", 2000, arrival_seconds=7, duration_seconds=1.5, estimate_seconds=1.5, queue="swf"),
        TraceTask("3", 4000, arrival_seconds=0, duration_seconds=90, estimate_seconds=90, queue="swf"),
    ]
    assert workload.skipped == {
        "file0: jobs that were cancelled before they started": 2,
        "file0: jobs without a number of processors": 1,
        "jobs that are larger than the cluster": 1,
    }


def test_the_parts_of_a_checkpointed_swf_job_count_once(load):
    parts = job(1, run=20, status=2) + job(1, run=30, status=3)
    for lines in (parts, job(1, run=50) + parts):
        assert [task.duration_seconds for task in load("; MaxNodes: 4\n" + lines).tasks] == [50]


def test_a_nodes_file_replaces_the_header_and_splits_swf_jobs(load):
    nodes = "node,cpu,memory,count\nn,8,8Gi,3\n"
    workload = load("; MaxProcs: 4\n" + job(1, allocated=20) + job(2, memory=2**22) + job(3, allocated=25), nodes)
    assert len(workload.nodes) == 3
    assert [(task.pods, task.cpu_millis) for task in workload.tasks] == [(3, 6666), (2, 2000)]
    assert workload.skipped == {"jobs that are larger than the cluster": 1}


def test_the_example_format_is_read_beside_the_built_in_ones(load):
    example = runpy.run_path(str(ROOT / "examples/plugins/sacct_traces.py"))
    registrations = [*example["register_trace_formats"](), *register_trace_formats()]
    [task] = load(NODES, example["HEADER"] + "7|100|60|4\n", registrations=registrations).tasks
    assert task == TraceTask("7", 4000, arrival_seconds=100, duration_seconds=60)
