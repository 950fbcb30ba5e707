"""A run without a cluster: the real launcher and server as local processes, and the real client around them."""

import asyncio
import os
import shutil
import subprocess
import sys
from contextlib import asynccontextmanager
from pathlib import Path

from tests.support.waiting import TIMEOUT_SECONDS
from windlass_run import inside
from windlass_run.volume_link import STDOUT, VolumeLink
from windlass_run.workdir import seeds
from windlass_run.workdir.delivery import Delivery, Origin
from windlass_run.workdir.listings import read_changes
from windlass_run.workdir.places import Place
from windlass_run.workdir.records import Record

INTERPRETERS = {"py": [sys.executable, "-I", "-S"], "sh": ["/bin/sh"], "busybox": ["busybox", "sh"]}


def tree(directory):
    """Return the text of each file, and `-> TARGET` for each link."""
    return {
        str(path.relative_to(directory)): f"-> {path.readlink()}" if path.is_symlink() else path.read_text()
        for path in directory.rglob("*")
        if (path.is_symlink() or path.is_file()) and path.name != ".gitignore"
    }


class Pipes:
    """The channels of an `exec`, which break after `limit` bytes of output."""

    def __init__(self, process, limit):
        self.process = process
        self.limit = limit

    async def __aiter__(self):
        while data := await self.process.stdout.read(min(self.limit, 1 << 16)):
            self.limit -= len(data)
            yield STDOUT, data

    async def send(self, _channel, data):
        self.process.stdin.write(data)
        return True


class LocalRun:
    """Sends the directory `home`, or with `include` a part of it, and the earlier results."""

    def __init__(self, top, home, language="py", *, outputs=(), trials=(), include=(".",)):
        self.top = top
        self.language = language
        self.code = top / "app"
        self.code.mkdir(parents=True)
        (top / "seeds").mkdir()
        self.places = [Place(str(self.code), home), *(Place(f"{self.code}/{name}", home / name) for name in outputs)]
        self.seeds = seeds.Seeds(top / "seeds", self.places, (), str(self.code))
        found = [*seeds.included(self.places, include), *seeds.earlier_results(self.places, trials)]
        self.seeds.pack(list(filter(self.seeds.lacks, found)), for_python=language == "py")
        self.job = {"metadata": {"uid": top.name}}
        Record(self.job).begin(self.places, self.seeds.sent)
        self.delivery = self.new_delivery()

    def new_delivery(self):
        """Return the delivery of another command on the same machine."""
        return Delivery(Record(self.job), self.places, self.places[0].local / "aside")

    def summary(self):
        return "\n".join(self.delivery.summary(is_complete=True))


class LocalPod:
    """The attempts of one rank or trial."""

    def __init__(self, run, index=0, kind=""):
        self.run = run
        self.origin = Origin(f"volume-{index}", index, kind)
        self.volume = run.top / self.origin.volume
        self.state = run.top / f"state-{index}"
        self.message = run.top / f"message-{index}"
        self.work = Path(f"{self.volume}/files{run.code}")
        self.work.mkdir(parents=True)
        self.environment = os.environ | {"JOB_COMPLETION_INDEX": str(index)}

    def command(self, program, *arguments):
        suffix = "py" if self.run.language == "py" else "sh"
        return [*INTERPRETERS[self.run.language], Path(inside.__file__).with_name(f"{program}.{suffix}"), *arguments]

    def prepare(self):
        command = self.command("volume", "prepare", self.volume, self.run.code, self.run.seeds.directory)
        subprocess.run(command, env=self.environment, check=True, timeout=TIMEOUT_SECONDS)
        return self

    def start(self, *command, log=subprocess.DEVNULL, **given):
        """Start an attempt. `given` are settings of the launcher."""
        shutil.rmtree(self.state, ignore_errors=True)
        self.message.write_text("")
        if self.run.language == "py":
            self.prepare()
        settings = {"volume": self.volume, "state": self.state, "message": self.message, "work": self.work}
        settings |= {"seeds": self.run.seeds.directory, "upload": "no", "streams": "separate", "input": "none"}
        settings |= {"expect": 0, "linger": 0, "timeout": 600, "pause": 1} | given
        words = self.command("launcher", *(f"{name}={value}" for name, value in settings.items()), "--", *command)
        streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": subprocess.DEVNULL}
        directory = given.get("directory", self.work)
        return subprocess.Popen(words, cwd=directory, env=self.environment, start_new_session=True, **streams)

    def launch(self, script, **given):
        """Run a shell script under the launcher, and return the container's exit code."""
        return self.start("sh", "-c", script, **given).wait(TIMEOUT_SECONDS)

    def change(self, script):
        """Run a shell script in the working directory, without the launcher."""
        subprocess.run(["sh", "-ec", script], cwd=self.work, check=True, timeout=TIMEOUT_SECONDS)
        return self

    @asynccontextmanager
    async def link(self, limit=1 << 60):
        command = self.command("volume", "serve", self.volume, self.state, "the-boundary")
        process = await asyncio.create_subprocess_exec(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        try:
            yield VolumeLink(Pipes(process, limit), "the-boundary")
        finally:
            process.stdin.close()
            await process.communicate()

    async def fetch(self, *, is_final=True, limit=1 << 60):
        async with self.link(limit) as link:
            await self.run.delivery.apply(link, self.origin, await read_changes(link), is_final=is_final)
