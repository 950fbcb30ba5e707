#!/usr/bin/env bash
# The first process of new mount, PID, IPC and UTS namespaces. It enters a root file system, starts Docker there, and
# exits at the end of its input. The kernel then ends all of the machine's processes and mounts.
#   boot.sh DIRECTORY TMP_BYTES
set -euo pipefail
[ $$ = 1 ] || { echo "boot.sh must run in namespaces of its own" >&2; exit 2; }
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount -t sysfs sysfs sys
mount --rbind /sys/fs/cgroup sys/fs/cgroup
mount --rbind /dev dev
mount -t tmpfs tmpfs dev/shm
mount -t tmpfs -o mode=755,nosuid,nodev,noexec tmpfs run
mount -t tmpfs -o "size=$2,nosuid,nodev" tmpfs tmp
mkdir -p mnt
pivot_root . mnt
hash -r
cd /
umount --lazy /mnt
mount --make-rshared /
busybox hostname debian

# As under systemd, containerd is a service of its own, so the images are not in Docker's directory.
containerd >/var/log/containerd.log 2>&1 &
dockerd --containerd=/run/containerd/containerd.sock >/var/log/dockerd.log 2>&1 &
echo started
cat >/dev/null
for daemon in %dockerd %containerd; do
    kill "$daemon"
    wait "$daemon" || true
done
