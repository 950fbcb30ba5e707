"""Which local files a run may change, and what the next run gets."""

import os

import pytest

from tests.support.local_pods import LocalPod, LocalRun, tree
from tests.support.python_images import write_files
from windlass import WindlassError
from windlass_run.volume_link import LinkLostError
from windlass_run.workdir import seeds
from windlass_run.workdir.listings import Changes, parse_listing, read_changes
from windlass_run.workdir.places import Place, places_in


@pytest.fixture
def start(tmp_path, home):
    def start(files, name="run", **options):
        return LocalPod(LocalRun(tmp_path / name, write_files(home, files), **options)).prepare()

    return start


async def test_a_file_that_was_edited_or_not_sent_is_neither_replaced_nor_deleted(start, home):
    pod = start({"edited": "1", "kept": "1", "unsent": "900", "equal": "e"}, include=["edited", "kept"])
    write_files(home, {"edited": "mine", "kept": "mine"})
    await pod.change("printf 2 >edited; rm kept; printf 1 >unsent; printf e >equal").fetch()
    await pod.change("printf 3 >edited").fetch()
    aside = {"aside/edited": "2", "aside/unsent": "1", "aside/copy-2/edited": "3"}
    assert tree(home) == {"edited": "mine", "kept": "mine", "unsent": "900", "equal": "e", **aside}
    assert "the run's own files are aside/edited, aside/unsent" in pod.run.summary()
    assert "deleted in the run, but changed here, and so kept: kept" in pod.run.summary()


async def test_the_next_run_gets_the_results_and_outputs_but_nothing_else(start, home):
    first = start({"private": "p", "out/old": "o", "out/.env": "secret"}, include=[], outputs=["out"])
    await first.change("printf 1 >step; printf k >.env").fetch()
    second = start({}, "second", include=[], outputs=["out"])
    assert tree(second.work) == {"step": "1", "out/old": "o"}
    await second.change("printf 2 >step").fetch()
    assert (home / "step").read_text() == "2"
    assert second.run.summary() == "fetched 1 file: step\nwarning: the run has written no files to out"


async def test_a_fetch_by_another_command_does_not_block_the_last_one(start, home):
    pod = start({"step": "0", "old": "0"})
    attached = pod.run.delivery
    pod.run.delivery = pod.run.new_delivery()
    await pod.change("printf 1 >step; printf t >temporary; printf 1 >notes; rm old").fetch(is_final=False)
    assert tree(home) == {"step": "1", "old": "0", "temporary": "t", "notes": "1"}
    (home / "notes").write_text("mine")
    pod.run.delivery = attached
    await pod.change("printf 22 >step; rm temporary notes").fetch()
    assert tree(home) == {"step": "22", "notes": "mine"}


async def test_trials_have_their_own_outputs_and_share_the_rest(tmp_path, home):
    write_files(home, {"log": "", "out/0/step": "a", "out/1/step": "b"})
    run = LocalRun(tmp_path / "run", home, outputs=["out"], trials=[0, 1])
    for index in (0, 1):
        await LocalPod(run, index, "trial").prepare().change(f"printf {index} | tee -a log out/step >n{index}").fetch()
    own = {"out/0/step": "a0", "out/1/step": "b1", "n0": "0", "n1": "1"}
    assert tree(home) == {"log": "0", "aside/trial-1/log": "1", **own}


async def test_a_cut_transfer_leaves_the_earlier_checkpoints(start, home):
    pod = start({"last": "old", "first": "old"}).change("head -c 200000 /dev/zero >last; rm first")
    with pytest.raises(LinkLostError):
        await pod.fetch(limit=100_000)
    assert tree(home) == {"last": "old", "first": "old"}


@pytest.mark.parametrize("is_listed", [True, False])
async def test_what_cannot_be_read_is_an_error_and_nothing_is_deleted(start, home, is_listed):
    pod = start({"first": "old"}).change("mv first second; ln -s second link")
    async with pod.link() as link:
        changes = await read_changes(link)
        pod.change("rm second link")
        with pytest.raises(WindlassError, match="cannot read link, second" if is_listed else "its directories"):
            await pod.run.delivery.apply(
                link, pod.origin, changes if is_listed else Changes(changes.before, {}, False), is_final=True
            )
    assert tree(home) == {"first": "old"}


async def test_nothing_is_written_through_a_link_or_into_git(start, home, tmp_path):
    pod = start({".git/config": "", "data/file": "mine"})
    (home / "data").rename(tmp_path / "outside")
    (home / "data").symlink_to(tmp_path / "outside")
    script = "mkdir .git data/d; printf h >.git/hook; printf n >data/new; rm data/file; ln -s ../x up; mkfifo pipe"
    await pod.change(script).fetch()
    assert [path.name for path in (tmp_path / "outside").iterdir()] == ["file"]
    assert (tree(home / ".git"), tree(home / "aside")) == ({"config": ""}, {".git/hook": "h", "data/new": "n"})
    assert "pipe: it is not a regular file\nwarning: left out of the output: up: it links to ../x" in pod.run.summary()


async def test_a_link_is_not_taken_for_its_target_or_for_the_runs_directory(start, home):
    pod = start({"a": "same", "b": "same", ".git/config": ""}, include=["a"])
    await pod.change("ln -s .git aside; ln -s a b").fetch()
    assert (tree(home / ".git"), tree(home / "aside.2")) == ({"config": ""}, {"b": "-> a"})


async def test_an_abandoned_attempt_changes_no_local_file(start, home):
    pod = start({"step": "5", "old": "0"})
    pod.origin = pod.origin._replace(is_abandoned=True)
    await pod.change("printf 1 >step; rm old").fetch()
    assert tree(home) == {"step": "5", "old": "0", "aside/step": "1"}


async def test_hidden_files_of_the_home_directory_are_set_aside(start, home, monkeypatch):
    monkeypatch.setenv("HOME", str(home))
    await start({}).change("printf p >.profile; printf r >result").fetch()
    assert tree(home) == {"result": "r", "aside/.profile": "p"}


@pytest.mark.parametrize("name", [b"files/app/../x", b"files/app//x", b"/etc/passwd"])
def test_a_listing_cannot_name_another_directory(name):
    with pytest.raises(WindlassError, match="damaged"):
        parse_listing(b"81a4|1|1|.000000000|1 1|%b//\n" % name)


def test_the_outputs_of_a_job_stay_in_the_chosen_directory(home):
    places = places_in(home, "/app", ["/app/a", "/b", "/app/../../c"])
    assert [place.local for place in places] == [home, home / "a", home / "b", home / "c"]


def test_the_newest_results_are_sent_and_never_the_whole_working_directory(home):
    write_files(home, {"out/new": "n" * 9000, "out/old": "o" * 9000, "private": ""})
    os.utime(home / "out/old", (1, 1))
    places = [Place("/work", home), Place("/work/out", home / "out"), Place("/results", home)]
    chosen, others = seeds.newest_within(list(seeds.earlier_results(places, ())), 15_000)
    assert ([seed.remote for seed in chosen], [seed.remote for seed in others]) == (
        ["/work/out/new"],
        ["/work/out/old"],
    )
