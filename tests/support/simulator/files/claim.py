"""A ReadWriteMany claim with a pod on each node, as its user and an administrator see it."""

import json
import re
import socket
import tempfile
from contextlib import suppress
from pathlib import Path

from tests.support.pods import pod_manifest
from tests.support.simulator.clients import by_name, expect, get, request, retry
from tests.support.simulator.files import program
from tests.support.simulator.files.cluster import CLAIMS, CLASS, NODES
from tests.support.simulator.files.servers import Directory
from tests.support.sites import shell
from windlass.objects import is_being_deleted, is_condition_true
from windlass_kinds.objects.volumes import unsent_writes

STATEFUL_SETS = "/apis/apps/v1/namespaces/default/statefulsets"
BACKUPS = "/apis/backup.windlass.dev/v1/namespaces/default/volumebackups"
OPERATION_SECONDS = 240


class Claim:
    """The pods are on their node's network, so that the test reaches them while the control plane is down."""

    def __init__(self, cluster, name, port):
        self.name = name
        self._cluster = cluster
        self._machines = cluster.world.machines
        self._first = cluster.world.first
        self._port = port
        self.storage = cluster.server
        self._prefix = ""

    def create(self):
        spec = {
            "storageClassName": CLASS,
            "accessModes": ["ReadWriteMany"],
            "resources": {"requests": {"storage": "8Mi"}},
        }
        # No other method backs up a volume that several nodes write to.
        metadata = {"name": self.name, "annotations": {"backup.windlass.dev/method": "Live"}}
        claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}
        request(self._first, "POST", CLAIMS, claim)
        for node in NODES:
            request(self._first, "POST", STATEFUL_SETS, self._stateful_set(node))

    def _stateful_set(self, node):
        labels = {"claim": self.name, "node": node}
        container = {
            "command": ["/usr/bin/python3", "-IS", "-c", Path(program.__file__).read_text(), str(self._port)],
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        }
        pod = pod_manifest(
            None,
            image="host",
            container=container,
            labels=labels,
            hostNetwork=True,
            nodeSelector={"kubernetes.io/hostname": node},
            terminationGracePeriodSeconds=2,
            automountServiceAccountToken=False,
            volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": self.name}}],
        )
        spec = {"selector": {"matchLabels": labels}, "template": {"metadata": pod["metadata"], "spec": pod["spec"]}}
        return {
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            "metadata": {"name": f"{self.name}-{node}"},
            "spec": spec,
        }

    def delete_pods(self):
        for node in NODES:
            request(self._first, "DELETE", f"{STATEFUL_SETS}/{self.name}-{node}")

    # Pods

    def expect_pods(self):
        pods = self._cluster.pods.by_name(self._first)
        for node in NODES:
            name = f"{self.name}-{node}-0"
            pod = pods.get(name)
            expect(pod, f"{name} does not exist")
            expect(not is_being_deleted(pod), f"{name} is being deleted")
            expect(is_condition_true(pod["status"].get("conditions"), "Ready"), f"{name} is not ready")
        for node in NODES:  # the status may be from before a power failure
            expect(self.call(node, kind="mkdir", path="."), f"the pod of {self.name} on {node} does not respond")

    def send(self, node, **operation):
        """Start an operation, and return the connection for `receive`."""
        connection = socket.socket()
        connection.settimeout(OPERATION_SECONDS)
        if connection.connect_ex((self._machines[node].host.address, self._port)) == 0:
            connection.sendall(json.dumps(operation).encode() + b"\n")
        return connection

    def receive(self, connection):
        """Return the program's response, or {} if it does not run any more."""
        with connection, connection.makefile() as lines:
            try:
                return json.loads(lines.readline() or "{}")
            except TimeoutError:
                raise AssertionError(f"the program is still blocked after {OPERATION_SECONDS} s") from None
            except OSError:
                return {}

    def receive_what_arrived(self, connection):
        """Return the response of a program whose node is off, or {} if it had not sent all of it."""
        connection.settimeout(0.5)
        with suppress(AssertionError):
            return self.receive(connection)
        return {}

    def call(self, node, **operation):
        return self.receive(self.send(node, **operation))

    # Data

    def locate(self):
        """Find the claim's current volume."""
        name = get(self._first, f"{CLAIMS}/{self.name}")["spec"].get("volumeName")
        expect(name, f"{self.name} has no volume")
        spec = get(self._first, f"/api/v1/persistentvolumes/{name}")["spec"]
        self.storage = self._cluster.storage_of(spec["storageClassName"])
        self._prefix = f"{spec['csi']['volumeAttributes']['owner']}/{name}/data"

    def files(self):
        return self.storage.files(self._prefix)

    def directories(self):
        """Return None if the storage keeps no empty directories."""
        return self.storage.directories(self._prefix)

    def backed_up_files(self, backup):
        world = self._cluster.world
        restic = (
            "restic",
            f"--repo={world.repository}",
            f"--password-file={world.password}",
            "--no-cache",
            "--no-lock",
        )
        with tempfile.TemporaryDirectory() as directory:
            shell(*restic, "restore", backup["status"]["snapshotID"], f"--target={directory}")
            return Directory(Path(directory)).files("")

    def backups(self):
        return retry(by_name, self._first, f"{BACKUPS}?fieldSelector=spec.claimName={self.name}")

    # Reports

    def reports(self):
        return unsent_writes(retry(self._cluster.claims.by_name, self._first)[self.name])

    def set_aside(self):
        """Return by node the directories that the reports tell an administrator to delete."""
        found = {}
        for node, sentence in self.reports().items():
            machine = self._machines[node]
            named = re.findall(rf"{re.escape(str(machine.data_dir))}/[\w./-]*\w", sentence)
            if named:
                found[node] = named
        return found
