#!/usr/bin/env bash
# Volumes on the kernel's NFS client and server, which many test machines lack.
source tests/vm/job.sh

# Without conftest.py, no test can be skipped, and the machine needs few of the development tools.
nfs_conformance() {
    modprobe --all nfsv4 nfsd && unshare --net sh -ec 'ip link set lo up
        pytest --noconftest --tb=short --basetemp=/var/tmp/pytest -m nfs tests/conformance/volume/test_builtin.py \
            tests/conformance/volume/test_remote_nfs.py'
}

# The server waits this long for a client that is lost, and for its clients after a restart. The default is 90 s.
nfs_server_starts() {
    mkdir -p /etc/nfs.conf.d && printf '[nfsd]\nlease-time=10\ngrace-time=10\n' >/etc/nfs.conf.d/short.conf &&
        install -d -o nobody -g nogroup /srv/export &&
        echo '/srv/export 10.88.0.0/16(rw,sync,root_squash,no_subtree_check)' >/etc/exports && systemctl start nfs-server
}

check nfs_conformance
check nfs_server_starts
python -u -m tests.vm.nfs_job
# The lost node's writes never reach the server, and an orderly shutdown would wait for them.
stty sane <&1  # returns when the console has sent everything
echo o >/proc/sysrq-trigger
