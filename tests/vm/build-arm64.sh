#!/usr/bin/env bash
# Build the disk of an ARM64 machine with Debian 13 and Windlass, which runs arm64-job.sh when it boots.
#   build-arm64.sh DIR    needs DIR/root from build-image.sh, and writes disk.img, vmlinuz and initrd.img to DIR/arm64
# No ARM64 program runs here. The x86-64 root has the same versions of Debian and Python, so its programs do the work.
# The packages are only unpacked, so the machine has no systemd.
set -euo pipefail
[ -n "${IN_PRIVATE_MOUNTS:-}" ] || IN_PRIVATE_MOUNTS=yes exec unshare --mount --propagation private "$0" "$@"
tools=$(realpath "$1")/root
out=$(realpath "$1")/arm64
root=$out/root
python=python$(cat "$(dirname "$0")/../../.python-version")
packages=(
    base-files base-passwd bash busybox-static ca-certificates coreutils dash findutils grep iproute2 kmod libc-bin
    libstdc++6 linux-image-cloud-arm64 mount netbase nftables procps sed util-linux
)

# in_tools COMMAND...: DIR/arm64 is /mnt there.
in_tools() { env -u PYTHONHOME {PIP_CERT,SSL_CERT_FILE}=/mnt/ca.crt PATH=/usr/local/bin:/usr/sbin:/usr/bin chroot "$tools" "$@"; }

unpack_packages() {
    local apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o APT::Sandbox::User=root)
    apt+=(-o Dir::State::Lists=/mnt/lists -o Dir::State::Status=/dev/null -o Dir::Cache=/mnt/cache)
    rm -rf --one-file-system "$root" "$out/cache"
    mkdir -p "$out"/{lists,cache/archives}/partial "$root"
    in_tools "${apt[@]}" update
    in_tools "${apt[@]}" install --yes --download-only --no-install-recommends "${packages[@]}"
    for package in "$out"/cache/archives/{base-files_,}*.deb; do  # base-files has the links /bin and /lib
        dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$root"
    done
    cp "$root/usr/share/base-passwd/passwd.master" "$root/etc/passwd"
    cp "$root/usr/share/base-passwd/group.master" "$root/etc/group"
    cat "$root"/usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
    in_tools depmod --basedir /mnt/root "$(ls "$root/usr/lib/modules")"
    tests/vm/install-python.sh "$root" linux-aarch64
    in_tools $python -m compileall -qq -j0 -s /mnt/root -p / /mnt/root/opt/python/lib/$python
}

# The environment has the same path on both machines, because its scripts name their interpreter.
install_windlass() {
    local venv=/opt/windlass pip=(/root/windlass/.venv/bin/pip --quiet --disable-pip-version-check)
    local platforms=(--platform=manylinux2014_aarch64 --platform=manylinux_2_{17..41}_aarch64)
    rm -rf "$root$venv" "$root/root/windlass" "$out/wheel" "$out/source"
    mkdir -p "$root$venv" "$root/root/windlass" "$out/source"
    tar -c -C "$tools/root/windlass" --exclude .venv --exclude __pycache__ . | tar -x -C "$out/source"
    cp -r --parents -t "$root/root/windlass" tests/vm
    in_tools "${pip[@]}" wheel --no-deps --no-build-isolation --wheel-dir /mnt/wheel /mnt/source
    in_tools $python -m venv --without-pip /mnt/root$venv
    in_tools "${pip[@]}" install --no-compile --only-binary :all: "${platforms[@]}" --root-user-action ignore \
        --constraint /mnt/source/constraints.txt --target /mnt/root$venv/lib/$python/site-packages \
        /mnt/wheel/"$(ls "$out/wheel")"
    sed "1s|.*|#!$venv/bin/python|" "$root$venv/lib/$python/site-packages/bin/windlass" >"$root$venv/bin/windlass"
    chmod +x "$root$venv/bin/windlass"
    in_tools $python -W ignore -m compileall -qq -j0 -s /mnt/root -p / /mnt/root$venv/lib/$python || true
}

# The initial RAM disk only loads the disk's drivers.
write_initrd() {
    local initrd=$out/initrd modules
    rm -rf "$initrd"
    mkdir -p "$initrd"/{dev,modules,root}
    cp "$root/usr/bin/busybox" "$initrd"
    modules=$(in_tools modprobe --dirname /mnt/root --set-version "$(ls "$root/usr/lib/modules")" --show-depends --all \
        virtio_pci virtio_blk crc32c_generic ext4 | awk '$1 == "insmod" && !seen[$2]++ { print $2 }')
    {
        echo '#!/busybox sh'
        for module in $modules; do
            cp "$out${module#/mnt}" "$initrd/modules"
            echo "/busybox insmod /modules/${module##*/}"
        done
        echo '/busybox mount -t devtmpfs dev /dev'
        echo '/busybox mount -t ext4 /dev/vda /root'
        echo 'exec /busybox switch_root /root /root/windlass/tests/vm/arm64-init.sh'
    } >"$initrd/init"
    chmod +x "$initrd/init"
    in_tools sh -c 'cd /mnt/initrd && find . | busybox cpio -o -H newc' >"$out/initrd.img"
}

cd "$(dirname "$0")/../.."
mkdir -p "$out"
cp -L /etc/ssl/certs/ca-certificates.crt "$out/ca.crt"
mount --bind "$out" "$tools/mnt"
mount --bind /etc/resolv.conf "$tools/etc/resolv.conf"
mount --bind /etc/hosts "$tools/etc/hosts"
mount -t proc proc "$tools/proc"
mount --rbind /dev "$tools/dev"

if [ "$(cat "$out/unpacked" 2>/dev/null)" != "${packages[*]}" ]; then
    unpack_packages
    echo "${packages[*]}" >"$out/unpacked"
fi
install_windlass
write_initrd
echo '127.0.0.1 localhost' >"$root/etc/hosts"
echo 'nameserver 127.0.0.53' >"$root/etc/resolv.conf"
cp "$root"/boot/vmlinuz-* "$out/vmlinuz"
rm -f "$out/disk.img"
mke2fs -q -t ext4 -d "$root" "$out/disk.img" 4G
