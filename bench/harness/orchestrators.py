"""Windlass, Nomad and Docker Swarm on one machine, behind one interface.

Each is created inside a network namespace without a route out. What a machine has before the cluster, which is dockerd
with the image, is prepared by the constructor. `start` returns when the node can run containers. `deploy` creates a
group of containers or changes its script, and like `remove` it returns as soon as the API has accepted that.
"""

import json
import os
import shutil
import subprocess
import urllib.request
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import docker
from servers import HOST, Process

from tests.reference.node import images
from tests.reference.node.nodes import import_images
from tests.support.cluster import Cluster
from tests.support.waiting import wait_until
from windlass.testing.dockerd import PrivateDockerd, busybox_path
from windlass.testing.netns import private_network

PARALLELISM = 10
"""How many containers a rolling update replaces at a time. None is added before one has been told to stop."""
POLL_SECONDS = 0.02
WAIT_SECONDS = 180
NOMAD_DIRECTORY = Path(__file__).resolve().parents[2] / "build/reference/nomad/bin"
NOMAD_PORT = 4646
NOMAD_OUTSIDE_FINGERPRINTS = "env_aws,env_azure,env_digitalocean,env_gce,consul,vault"
"""These contact a cloud's metadata service, or another program."""


def start_dockerd(stack, *options):
    daemon = stack.enter_context(PrivateDockerd.temporary(options=options))
    subprocess.run(["docker", "-H", daemon.endpoint, "load"], input=images.archive(), capture_output=True, check=True)
    return daemon


class Windlass:
    """`windlass up` with its defaults, and these `options`."""

    def __init__(self, runtime, directory, stack, options=()):
        environment = {**os.environ, "WINDLASS_LOG_ROOT": str(directory / "log")}
        if runtime == "docker":
            environment["DOCKER_HOST"] = start_dockerd(stack).endpoint
        self.cluster = Cluster(directory / "data", 6443, environment, runtime=runtime, extra=options)
        stack.callback(self.cluster.down, "--purge")

    def start(self):
        self.cluster.up()
        self.cluster.wait_untainted()

    def load_image(self):
        if self.cluster.runtime != "docker":
            import_images(self.cluster)

    def deploy(self, name, replicas, script):
        container = {"name": "main", "image": images.BUSYBOX, "command": ["/bin/sh", "-c", script]}
        spec = {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": name}},
            "strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": PARALLELISM}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}},
        }
        deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}
        self.cluster.apply("default", deployment)

    def remove(self, name):
        self.cluster.request("DELETE", f"/apis/apps/v1/namespaces/default/deployments/{name}")


class Swarm:
    """`docker swarm init`, and services in an overlay network, as `docker stack deploy` creates them."""

    def __init__(self, _directory, stack):
        self._api = stack.enter_context(docker.APIClient(base_url=start_dockerd(stack).endpoint))
        self._stack = stack
        self._image = self._api.inspect_image(images.BUSYBOX)["Id"]  # with a tag, each task would try to pull it

    def start(self):
        self._api.init_swarm(advertise_addr=HOST, listen_addr=f"{HOST}:2377")
        self._stack.callback(self._api.leave_swarm, force=True)
        wait_until(lambda: self._api.nodes()[0]["Status"]["State"] == "ready", WAIT_SECONDS, interval=POLL_SECONDS)
        self._api.create_network("bench", driver="overlay")

    def load_image(self):
        """Docker has it."""

    def deploy(self, name, replicas, script):
        container = docker.types.ContainerSpec(self._image, ["/bin/sh", "-c", script])
        spec = {
            "task_template": docker.types.TaskTemplate(container, networks=["bench"]),
            "name": name,
            "mode": docker.types.ServiceMode("replicated", replicas),
            "update_config": docker.types.UpdateConfig(PARALLELISM, delay=0, order="stop-first"),
        }
        try:
            version = self._api.inspect_service(name)["Version"]["Index"]
        except docker.errors.NotFound:
            self._api.create_service(**spec)
        else:
            self._api.update_service(name, version, **spec)

    def remove(self, name):
        self._api.remove_service(name)


class Nomad:
    """One agent that is both server and client, with a data directory. It has neither TLS nor ACLs, as by default."""

    def __init__(self, driver, directory, stack):
        self._program = shutil.which("nomad", path=f"{NOMAD_DIRECTORY}{os.pathsep}{os.environ['PATH']}")
        if self._program is None:
            raise SystemExit("nomad is not on the PATH. `.ci/setup reference` installs it.")
        self._driver = driver
        self._directory = directory
        self._stack = stack
        self._http = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        directory.chmod(0o755)  # the tasks of `exec` run as nobody
        config = {
            "data_dir": str(directory / "data"),
            "bind_addr": HOST,
            "advertise": dict.fromkeys(("http", "rpc", "serf"), HOST),
            "disable_update_check": True,
            "consul": {"auto_advertise": False, "server_auto_join": False, "client_auto_join": False},
            "server": {"enabled": True, "bootstrap_expect": 1},
            "client": {
                "enabled": True,
                "network_interface": "lo",
                "options": {"fingerprint.denylist": NOMAD_OUTSIDE_FINGERPRINTS, "driver.allowlist": driver},
                "chroot_env": {str(self._create_image()): "/bin"},  # by default, each task gets a copy of /usr
            },
        }
        if driver == "docker":
            endpoint = start_dockerd(stack, "--bridge=").endpoint  # with Docker's default bridge
            config["plugin"] = [{"docker": {"config": {"endpoint": endpoint, "gc": [{"image": False}]}}}]
        (directory / "nomad.json").write_text(json.dumps(config))

    def _create_image(self):
        programs = self._directory / "bin"
        programs.mkdir()
        for name in ("sh", "sleep"):
            shutil.copy(busybox_path(), programs / name)
        return programs

    def _call(self, method, path, body=None):
        data = body and json.dumps(body).encode()
        request = urllib.request.Request(f"http://{HOST}:{NOMAD_PORT}/v1/{path}", data, method=method)
        with self._http.open(request, timeout=WAIT_SECONDS) as response:
            return json.load(response)

    def _is_ready(self):
        with suppress(OSError):
            nodes = self._call("GET", "nodes")
            return any(node["Status"] == "ready" and node["Drivers"][self._driver]["Healthy"] for node in nodes)
        return False

    def start(self):
        self._stack.callback(self._clean_up, kept=nomad_cgroups())
        agent = Process("nomad", [self._program, "agent", "-config", "nomad.json"], self._directory)
        self._stack.enter_context(agent).wait_until(self._is_ready)
        self._stack.callback(self._stop_tasks)

    def load_image(self):
        """Docker has it, or it is a directory."""

    def deploy(self, name, replicas, script):
        config = {"command": "/bin/sh", "args": ["-c", script]}
        config |= {"image": images.BUSYBOX} if self._driver == "docker" else {}
        # The defaults reserve more than a small machine has for this many tasks.
        task = {"Name": "main", "Driver": self._driver, "Config": config, "Resources": {"CPU": 10, "MemoryMB": 32}}
        update = {"MaxParallel": PARALLELISM, "MinHealthyTime": 0, "HealthCheck": "task_states"}
        group = {"Name": name, "Count": replicas, "Update": update, "EphemeralDisk": {"SizeMB": 110}, "Tasks": [task]}
        self._call("POST", "jobs", {"Job": {"ID": name, "Type": "service", "TaskGroups": [group]}})

    def remove(self, name):
        self._call("DELETE", f"job/{name}")

    def _stop_tasks(self):
        """Tasks and their helper processes would outlive the agent."""
        for job in self._call("GET", "jobs"):
            self.remove(job["ID"])

        def have_stopped():
            return all(
                allocation["ClientStatus"] not in ("pending", "running")
                for allocation in self._call("GET", "allocations")
            )

        wait_until(have_stopped, WAIT_SECONDS, interval=0.5)

    def _clean_up(self, kept):
        mounts = [line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()]
        for mount in sorted((mount for mount in mounts if mount.startswith(f"{self._directory}/")), reverse=True):
            subprocess.run(["umount", "--lazy", mount], check=True)
        for cgroup in sorted(nomad_cgroups() - kept, reverse=True):
            with suppress(OSError):  # a helper process has not exited yet
                cgroup.rmdir()


def nomad_cgroups():
    """Return Nomad's directories, in both versions of cgroups."""
    return {path for pattern in ("nomad.slice/**/", "*/nomad/**/") for path in Path("/sys/fs/cgroup").glob(pattern)}


SIDES = {
    "docker": ("Windlass, `docker`", partial(Windlass, "docker")),
    "swarm": ("Swarm", Swarm),
    "nomad-docker": ("Nomad, `docker`", partial(Nomad, "docker")),
    "process": ("Windlass, `process`", partial(Windlass, "process")),
    "single": ("Windlass, `process`, one process", partial(Windlass, "process", options=("--single-process",))),
    "nomad-exec": ("Nomad, `exec`", partial(Nomad, "exec")),
}
"""The title and the constructor of each."""


@contextmanager
def orchestrator(side):
    """Yield one of `SIDES` before its start. Afterwards, stop it and remove its files."""
    with private_network(), TemporaryDirectory(prefix="peer-") as directory, ExitStack() as stack:
        yield SIDES[side][1](Path(directory), stack)
