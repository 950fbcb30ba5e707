#!/bin/bash
# The first process of the ARM64 machine. It mounts what systemd would, runs the job, and powers off.
export PATH=/opt/windlass/bin:/usr/sbin:/usr/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t devtmpfs dev /dev
mkdir -p /dev/pts /dev/shm
mount -t devpts devpts /dev/pts
mount -t tmpfs tmpfs /dev/shm
mount -t tmpfs -o mode=755 tmpfs /run
mount --make-rshared /
ln -s /proc/self/fd /dev/fd
echo arm64 >/proc/sys/kernel/hostname
ip link set lo up

cd /root/windlass
tests/vm/arm64-job.sh </dev/null 2>&1 | cat
busybox poweroff -f
