"""Remote storage for the two machines, and pods that keep writing to it.

Each claim has the name of its class, and a pod mounts it at /volumes/NAME. A writer notes each write in the *ledger*,
a directory of the host: in the claim's file once its calls have succeeded, and otherwise in `failures`.
"""

from tests.support.pods import pod_manifest
from tests.support.remote_storage import PASSWORD, RcloneServer, mounted_share
from tests.support.sites import PUBLIC, shell
from tests.support.waiting import wait_until

HOST = f"{PUBLIC}.2"
"""The test's own address on the simulated internet."""
SMALL_BYTES = 1_000_000
SHARED = ("directory", "webdav")
STEADY = (*SHARED, "sftp")
"""The claims that get a new file more often than `rclone mount` uploads one. `small` gets none."""
WRITER = """
trap exit TERM
if [ -d /volumes/sftp ]; then exec 3>>/volumes/sftp/log; fi
while true; do
    name=$(date +%H%M)-$NODE/$(cat /proc/sys/kernel/random/uuid)
    echo $name >/tmp/content
    for claim in $CLAIMS; do
        if mkdir -p /volumes/$claim/${name%/*} && cp /tmp/content /volumes/$claim/$name
        then echo $name >>/ledger/$claim
        else echo $claim/$name >>/ledger/failures
        fi 2>>/ledger/failures
    done
    if [ -d /volumes/sftp ]; then echo $name >&3 && echo $name >>/ledger/log; fi
    sleep 0.7
done
"""


class Shares:
    """`cleanup` is an ExitStack, which must outlive the cluster: a node that stops uploads its files."""

    def __init__(self, cluster, cleanup):
        self.cluster = cluster
        self.api = cluster.internet.administrators_view(cluster.server.host)
        self.root = cluster.root / "shares"
        self.ledger = self.root / "ledger"
        self.ledger.mkdir(parents=True)
        (self.ledger / "failures").touch()
        cleanup.callback(shell, "umount", "--lazy", mounted_share(self.root / "directory"))
        small = mounted_share(self.root / "small", SMALL_BYTES)
        cleanup.callback(shell, "umount", "--lazy", small)
        self.webdav = cleanup.enter_context(RcloneServer(self.root / "webdav", "webdav", HOST))
        self.sftp = cleanup.enter_context(RcloneServer(self.root / "sftp", "sftp", HOST))
        self.small = cleanup.enter_context(RcloneServer(small, "webdav", HOST))
        self.small_elsewhere = cleanup.enter_context(RcloneServer(small, "webdav", HOST))
        (cluster.server.home / "password").write_text(PASSWORD)
        (cluster.server.home / "known_hosts").write_text(self.sftp.known_hosts)

    def add_classes(self):
        """`webdav` becomes the default, so that it also has the working directories of runs."""
        server = self.cluster.server
        server(f"windlass storage add directory {self.root}/directory")
        server(f"windlass storage add webdav {self.webdav.url} --password-file password --default")
        server(f"windlass storage add sftp {self.sftp.url} --password-file password --known-hosts known_hosts")
        server(f"windlass storage add small {self.small.url} --password-file password")

    def enlarge_small(self):
        shell("mount", "-o", "remount,size=64m", self.root / "small")

    def create_claim(self, name, storage_class):
        mode = "ReadWriteMany" if storage_class in SHARED else "ReadWriteOnce"
        spec = {"storageClassName": storage_class, "accessModes": [mode], "resources": {"requests": {"storage": "1Mi"}}}
        claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}
        self.api.create("default", claim)

    def start_writers(self):
        for name in (*STEADY, "small"):
            self.create_claim(name, name)
        self._deploy_writer("server", SHARED, SHARED)
        self._deploy_writer("worker", (*STEADY, "small"), STEADY)
        self.wait_for_writes()

    def _deploy_writer(self, node, mounted, written):
        labels = {"writer": node}
        spec = _pod(node, WRITER, mounted)["spec"]
        (container,) = spec["containers"]
        container["env"] = [{"name": "NODE", "value": node}, {"name": "CLAIMS", "value": " ".join(written)}]
        container["volumeMounts"].append({"name": "ledger", "mountPath": "/ledger"})
        spec["volumes"].append({"name": "ledger", "hostPath": {"path": str(self.ledger)}})
        wanted = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}
        metadata = {"name": f"writer-{node}"}
        self.api.create(
            "default", {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": wanted}
        )

    def in_writer(self, node, script):
        return self.cluster.server(f"windlass exec deployment/writer-{node} -- sh -ec '{script}'")

    def in_new_pod(self, name, script, claims):
        """Run a script on the worker, and return its output once the pod has succeeded."""
        pod = _pod("worker", script, claims)
        pod["metadata"]["name"] = name
        pod["spec"]["restartPolicy"] = "Never"
        self.api.create("default", pod)

        def status():
            return self.api.get("pod", name)["status"]

        wait_until(lambda: status()["phase"] in ("Succeeded", "Failed"), details=status)
        output = self.api.logs("default", name)
        assert status()["phase"] == "Succeeded", output
        self.cluster.server(f"windlass delete pod {name}")
        return output

    def noted(self, name):
        """Return the complete lines of a file in the ledger."""
        path = self.ledger / name
        return path.read_text().split("\n")[:-1] if path.exists() else []

    def wait_for_writes(self):
        """Wait until both writers have completed a round that began after this call."""
        earlier = len(self.noted("webdav"))

        def rounds(node):
            return sum(f"-{node}/" in name for name in self.noted("webdav")[earlier:])

        def pods():
            return [pod["status"] for pod in self.api.get("pods")["items"]], self.noted("failures")

        wait_until(lambda: min(rounds("server"), rounds("worker")) >= 3, details=pods)

    def on_server(self, claim):
        """Return the directory in which a claim's server has its files."""
        spec = self.api.get("persistentvolumeclaim", claim)["spec"]
        (directory,) = (self.root / spec["storageClassName"]).glob(f"*/{spec['volumeName']}/data")
        return directory

    def stored(self, claim, name):
        """Return a file's content on the server, or None."""
        try:
            return (self.on_server(claim) / name).read_bytes()
        except FileNotFoundError:
            return None

    def check_nothing_is_lost(self, claim):
        """Wait until the server has every file that was acknowledged before this call."""
        acknowledged = self.noted(claim)
        directory = self.on_server(claim)

        def missing():
            return [name for name in acknowledged if not _has_its_name(directory, name)]

        assert acknowledged
        wait_until(lambda: not missing(), details=missing)


def _has_its_name(directory, name):
    path = directory / name
    return path.exists() and path.read_text() == f"{name}\n"


def _pod(node, script, claims):
    mounts = [{"name": claim, "mountPath": f"/volumes/{claim}"} for claim in claims]
    return pod_manifest(
        container={"command": ["sh", "-c", script], "volumeMounts": mounts},
        volumes=[{"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in claims],
        nodeSelector={"kubernetes.io/hostname": node},
    )
