"""Run the commands of docs/compose/web_application.md as they are written, so that the guide is tested too."""

import re
import shlex
from dataclasses import dataclass
from pathlib import Path

from tests.support.cluster import Cluster
from tests.support.manual import script_of, sections
from tests.support.waiting import TIMEOUT_SECONDS

ROOT = Path(__file__).parents[2]
BASE_IMAGE = "debian-packages:local"


@dataclass
class Guide:
    cluster: Cluster
    folder: Path

    def follow(self, heading):
        """Run the shell blocks of a section, and return their output."""
        return self.run(script_of(sections("compose/web_application.md")[heading]))

    def run(self, script):
        """Run commands in the example's folder, adapted to a machine without the internet and to the runtime under test."""
        script = script.replace("docker build", f"docker build --build-arg BASE_IMAGE={BASE_IMAGE}")
        script = re.sub(r"(?<=-f )https://\S+/(\S+)", r"../\1", script)  # a test provides the file instead
        if self.cluster.runtime != "docker":
            script = script.replace("windlass up", f"windlass up --runtime {self.cluster.runtime}")
            hand_over = r"\g<0>\ndocker save \1 --output image.tar\nwindlass images import image.tar"
            script = re.sub(r"docker build .*-t (\S+).*", hand_over, script)
        shell = ("timeout", str(TIMEOUT_SECONDS), "bash", "-euo", "pipefail", "-c")
        done = self.cluster.run(*shell, f"cd {shlex.quote(str(self.folder))}\n{script}", check=False)
        if done.returncode != 0:
            state = self.cluster.kubectl("get", "pods,events", "--all-namespaces", check=False)
            raise AssertionError(f"exit status {done.returncode} of\n{script}\n{done.stdout}{done.stderr}\n{state}")
        return done.stdout

    def build(self, image, *instructions):
        """Build an image from the base image and these lines of a Dockerfile, with the example's folder as the context."""
        (self.folder.parent / "Dockerfile").write_text("\n".join(["ARG BASE_IMAGE", "FROM $BASE_IMAGE", *instructions]))
        self.run(f"docker build -t {image} --file ../Dockerfile .")
