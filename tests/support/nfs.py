"""The kernel's NFS server in this network namespace. Its table of exports is private, so the machine's stays as it is."""

import subprocess
from contextlib import contextmanager

START = """
mount -t tmpfs tmpfs /var/lib/nfs
touch /var/lib/nfs/etab
mount -t nfsd nfsd /proc/fs/nfsd
mkdir /var/lib/nfs/pipes
mount -t rpc_pipefs sunrpc /var/lib/nfs/pipes
nfsdcld --pipefsdir /var/lib/nfs/pipes  # with its record of clients, the server needs no grace period
echo ready
exec rpc.mountd --foreground --no-nfs-version 3 2>/dev/null
"""


class NfsServer:
    """Serves `directory` as 127.0.0.1:/export, with version 4."""

    url = "nfs://127.0.0.1/export"

    def __init__(self, root, pid):
        self.directory = root / "export"
        self._entry = f"127.0.0.1:{root}"
        self._enter = ("nsenter", f"--mount=/proc/{pid}/ns/mnt")

    def export(self, options):
        self._run("exportfs", "-i", "-o", f"rw,no_subtree_check,fsid=0,{options}", self._entry)

    def start(self):
        self._run("rpc.nfsd", "--no-nfs-version", "3", "--grace-time", "10", "--lease-time", "10", "2")

    def stop(self):
        self._run("rpc.nfsd", "0")

    def _run(self, *command):
        subprocess.run([*self._enter, *command], check=True)


@contextmanager
def nfs_server(root, options="no_root_squash"):
    (root / "export").mkdir(parents=True)
    (root / "export").chmod(0o777)
    command = ["unshare", "--mount", "--propagation", "slave", "--pid", "--kill-child", "sh", "-ec", START]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as mountd:
        try:
            assert mountd.stdout.readline()
            server = NfsServer(root, mountd.pid)
            server.export(options)
            server.start()
            try:
                yield server
            finally:
                server.stop()
        finally:
            mountd.kill()
