"""Files in a volume on `cluster://`. A pod on each machine writes them, and a close is the acknowledgement.

It needs rclone, fuse3, and `garage` on the PATH, from which it makes the image.
"""

import hashlib
import shutil
from http.client import HTTPConnection, HTTPException

from tests.support.garage import garage_archive
from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.simulator.clients import NotYetError, by_name, expect, get
from windlass.objects import is_condition_true
from windlass.testing.dockerd import busybox_layer

STORE = "/apis/garage.windlass.dev/v1/filestores/cluster"
PODS = "/api/v1/namespaces/default/pods?labelSelector=app%3Dfiles"
CLAIM_PATH = "/api/v1/namespaces/default/persistentvolumeclaims/files"
PORT = 8010
FOLDER_FILES = 200
SIZES = (100, 20_000)
"""Garage keeps a small file in its database, and a larger one in a block."""
SCRIPT = f"""#!/bin/sh
echo Content-Type: text/plain
echo
cd /data || exit
case $QUERY_STRING in
    list) ls ;;
    read-*) cd ${{QUERY_STRING#read-}} && ls | busybox xargs -r -P 4 -n 20 busybox md5sum ;;
    *)
        folder=$((QUERY_STRING / {FOLDER_FILES}))
        size=$((QUERY_STRING % 2 ? {SIZES[1]} : {SIZES[0]}))
        mkdir -p $folder &&
            busybox yes $QUERY_STRING | busybox head -c $size | busybox dd of=$folder/$QUERY_STRING conv=fsync ;;
esac 2>&1 && echo end
""".encode()
CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "files"},
    "spec": {
        "storageClassName": "uploads",
        "accessModes": ["ReadWriteMany"],
        "resources": {"requests": {"storage": "1Gi"}},
    },
}
CONTAINER = {
    "name": "writer",
    "image": "windlass.internal/default/files:1",
    "command": ["httpd", "-f", "-p", str(PORT), "-h", "/www"],
    "volumeMounts": [{"name": "data", "mountPath": "/data"}],
}
WRITERS = {
    "apiVersion": "apps/v1",
    "kind": "DaemonSet",
    "metadata": {"name": "files"},
    "spec": {
        "selector": {"matchLabels": {"app": "files"}},
        "template": {
            "metadata": {"labels": {"app": "files"}},
            "spec": {
                "containers": [CONTAINER],
                "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "files"}}],
                "terminationGracePeriodSeconds": 1,
            },
        },
    },
}


def checksum_of(number):
    size = SIZES[number % 2]
    return hashlib.md5((f"{number}\n" * size)[:size].encode()).hexdigest()


class Workload:
    name = "files"
    extensions = ("garage",)
    interval_seconds = 0.5
    bounds_seconds = dict.fromkeys(("power", "cut", "drain", "replace"), 10)

    def __init__(self):
        self._addresses = {}
        """The writers' pods, by machine and boot. A writer must not depend on the API."""

    def install(self, rig):
        images = {
            "garage": garage_archive(),
            "files": docker_archive(Saved([busybox_layer(), layer(entry("www/cgi-bin/files", SCRIPT, mode=0o755))])),
        }
        for (name, archive), namespace in zip(images.items(), ("kube-system", "default"), strict=True):
            path = rig.world.shared / f"{name}.tar"
            path.write_bytes(archive)
            rig.operator.windlass("images", "push", path, f"{name}:1", "-n", namespace)
        options = ("image=windlass.internal/kube-system/garage:1", f"directory={rig.operator.disk}/garage")
        rig.operator.windlass("storage", "add", "uploads", "cluster://", *(f"--option={one}" for one in options))
        rig.apply(CLAIM, WRITERS)

    def check_healthy(self, rig):
        """A member may still be catching up, so the next fault finds files that have only two copies."""
        status = get(rig.operator, STORE)["status"]
        states = {member["node"]: member["state"] for member in status["members"] if member["state"] != "Removed"}
        for machine in rig.machines:
            expect(states.get(machine.name) in ("Complete", "CatchingUp"), f"the members are {states}")
        expect(status["readyServers"] == len(rig.machines), "a Garage server is not ready")
        self._find_writers(rig)
        for machine in rig.machines:
            self._call(rig, machine, "list")
        self._delete_set_aside(rig)

    def _delete_set_aside(self, rig):
        """Delete the files that were open in a power failure, as an administrator must before a drain."""
        for machine in rig.machines:
            for directory in machine.file(machine.data_dir).glob("agent/*/volumes/windlass-remote/unsent/*"):
                print(f"deleting what {machine.name} has set aside")
                shutil.rmtree(directory)
        conditions = get(rig.operator, CLAIM_PATH)["status"].get("conditions", ())
        expect(all(one.get("reason") != "SetAside" for one in conditions), "the claim reports files that are set aside")

    def _find_writers(self, rig):
        pods = {pod["spec"].get("nodeName"): pod["status"] for pod in by_name(rig.operator, PODS).values()}
        for machine in rig.machines:
            status = pods.get(machine.name, {})
            expect(is_condition_true(status.get("conditions"), "Ready"), f"{machine.name} has no writer of files")
            self._addresses[machine.boot_id] = status["podIP"]

    def write(self, rig, machine, number):
        self._call(rig, machine, number)

    def stored(self, rig, wanted):
        """Read the files on the newest machine, which has received most of them from the others."""
        machine = max(rig.machines, key=list(rig.world.machines.values()).index)
        found = set()
        for folder in sorted({number // FOLDER_FILES for number in wanted}):
            for line in self._call(rig, machine, f"read-{folder}", timeout_seconds=300):
                checksum, name = line.split()
                if checksum == checksum_of(int(name)):
                    found.add(int(name))
        return found

    def _call(self, rig, machine, query, timeout_seconds=30):
        expect(machine.boot_id in self._addresses, "its pod has not started")
        connection = HTTPConnection(self._addresses[machine.boot_id], PORT, timeout=timeout_seconds)
        try:
            with rig.network_of(machine):
                connection.connect()
            connection.request("GET", f"/cgi-bin/files?{query}")
            lines = connection.getresponse().read().decode().splitlines()
        except (OSError, HTTPException) as error:
            raise NotYetError(f"the writer on {machine.name}: {error!r}") from error
        finally:
            connection.close()
        expect(lines[-1:] == ["end"], f"the writer on {machine.name}: {lines[-3:]}")
        return lines[:-1]
