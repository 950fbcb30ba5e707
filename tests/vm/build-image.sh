#!/usr/bin/env bash
# Build the disk of a Debian 13 machine that has this checkout in /root/windlass and runs a job when it boots.
# The kernel's command line names the job: systemd.setenv=JOB=main runs main-job.sh.
#   build-image.sh DIR    writes DIR/disk.img, DIR/vmlinuz and DIR/initrd.img; DIR/root is reused by the next build
# The machine has no network, so the installing steps of `make up` run here, in a chroot.
set -euo pipefail
[ -n "${IN_PRIVATE_MOUNTS:-}" ] || IN_PRIVATE_MOUNTS=yes exec unshare --mount --propagation private "$0" "$@"
mkdir -p "$1"
out=$(realpath "$1")
root=$out/root
cd "$(dirname "$0")/../.."

if [ ! -e "$out/bootstrapped" ]; then
    rm -rf --one-file-system "$root"
    debootstrap --variant=minbase \
        --include=systemd,systemd-sysv,udev,dbus,kmod,linux-image-cloud-amd64,ca-certificates,curl,make,procps \
        trixie "$root" >"$out/debootstrap.log" 2>&1 || { tail -n 20 "$out/debootstrap.log"; exit 1; }
    touch "$out/bootstrapped"
fi

tests/vm/install-python.sh "$root" linux-64

mkdir -p "$root/root/windlass"
find "$root/root/windlass" -mindepth 1 -maxdepth 1 ! -name .venv -exec rm -rf {} +
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$root/root/windlass"

# Use this machine's resolver and certificate authorities while installing, and start no service.
cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
cp -L /etc/ssl/certs/ca-certificates.crt "$root/tmp/ca.crt"
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod +x "$root/usr/sbin/policy-rc.d"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
env -u VENV -u PYTHON {PIP_CERT,REQUESTS_CA_BUNDLE,SSL_CERT_FILE}=/tmp/ca.crt PATH=/usr/sbin:/usr/bin chroot "$root" bash -ec '
    /root/windlass/.venv/bin/python -c "import sys; sys.exit(sys.base_prefix != \"/opt/python\")" 2>/dev/null ||
        rm -rf /root/windlass/.venv  # an earlier build may have had another Python
    STORE=zookeeper /root/windlass/.ci/setup install
    /root/windlass/.venv/bin/pip install --quiet --disable-pip-version-check --constraint /root/windlass/constraints.txt \
        grpcio pytest pytest-asyncio pytest-timeout  # for the CSI test driver and the NFS tests
    /root/windlass/.venv/bin/pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir /opt/wheels \
        /root/windlass/examples/plugins/oci-runtime
    # kubectl stays off the PATH, because `make up` must work without it.
    [ -d /opt/kubectl ] || { cd /tmp; apt-get download -qq kubectl; dpkg -x kubectl_*.deb /opt/kubectl; }
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends crun nfs-kernel-server postgresql-17 >/dev/null
    /root/windlass/.venv/bin/python -m compileall -q /root/windlass/tests/{support,vm}
    apt-get clean'
umount --recursive "$root/proc" "$root/dev"
rm -f "$root/usr/sbin/policy-rc.d" "$root"/tmp/{ca.crt,*.deb}

echo Debian_VM >"$root/etc/hostname"
echo '127.0.0.1 localhost' >"$root/etc/hosts"
echo 'nameserver 127.0.0.53' >"$root/etc/resolv.conf"
find "$root/etc/systemd/system" -name '*job.service' -delete  # of an earlier build
cat >"$root/etc/systemd/system/job.service" <<'UNIT'
[Unit]
After=multi-user.target docker.service

[Service]
Environment=HOME=/root
WorkingDirectory=/root/windlass
ExecStart=/usr/bin/env tests/vm/${JOB}-job.sh
ExecStopPost=systemctl poweroff --no-block
StandardOutput=tty
StandardError=tty
TTYPath=/dev/ttyS1

[Install]
WantedBy=graphical.target
UNIT
systemctl_in_root=(chroot "$root" systemctl --quiet)
"${systemctl_in_root[@]}" enable job.service
# Only the job `nfs` needs these, and it starts what it uses.
"${systemctl_in_root[@]}" disable nfs-server nfs-blkmap nfs-client.target fsidd rpcbind rpcbind.socket postgresql
# Compiling the profiles of desktop programs takes minutes under emulation. Docker still loads its own AppArmor profile.
"${systemctl_in_root[@]}" mask apparmor.service serial-getty@ttyS0.service apt-daily.timer apt-daily-upgrade.timer

cp "$root"/boot/vmlinuz-* "$out/vmlinuz"
cp "$root"/boot/initrd.img-* "$out/initrd.img"
rm -f "$out/disk.img"
mke2fs -q -t ext4 -d "$root" "$out/disk.img" 8G
