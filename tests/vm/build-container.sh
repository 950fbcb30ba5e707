#!/usr/bin/env bash
# Build the repository's Dockerfile for container-job.sh, which would take an hour under emulation.
#   build-container.sh DIR    writes DIR/docker.img, a disk with Docker's directory; DIR/docker is reused by the next build
# It needs no registry: the base image comes from debootstrap and conda-forge. The daemon changes nothing in this machine's network.
set -euo pipefail
[ -n "${IN_PRIVATE_MOUNTS:-}" ] || IN_PRIVATE_MOUNTS=yes exec unshare --mount --propagation private "$0" "$@"
out=$(realpath "$1")
cd "$(dirname "$0")/../.."
run=$(mktemp -d /run/windlass-vm.XXXXXX)
export DOCKER_HOST=unix://$run/docker.sock

stop_docker() { kill "$daemon" && wait "$daemon"; }

import_base() {
    local base=$out/base
    rm -rf --one-file-system "$base"
    debootstrap --variant=minbase trixie "$base" >"$out/base.log" 2>&1 || { tail -n 20 "$out/base.log"; exit 1; }
    rm -rf "$base"/var/cache/apt/archives/*.deb "$base"/usr/share/{doc,info,locale,man}/*
    tests/vm/install-python.sh "$base" linux-64
    cp -L /etc/ssl/certs/ca-certificates.crt "$base/etc/build-ca.crt"  # for the package index
    tar -c -C "$base" . |
        docker import --change 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin PIP_CERT=/etc/build-ca.crt' - python:local
    rm -rf --one-file-system "$base"
}

echo '{}' >"$run/daemon.json"
dockerd --config-file "$run/daemon.json" --host "$DOCKER_HOST" --pidfile "$run/docker.pid" --exec-root "$run/exec" \
    --data-root "$out/docker" --storage-driver overlay2 --containerd-namespace windlass-vm \
    --bridge none --iptables=false --ip6tables=false --ip-forward=false --ip-masq=false >"$out/dockerd.log" 2>&1 &
daemon=$!
trap 'stop_docker; rm -rf "$run" 2>/dev/null || true' EXIT
timeout 120 sh -c 'until docker version >/dev/null 2>&1; do sleep 0.5; done' || { tail -n 20 "$out/dockerd.log"; exit 1; }

docker image inspect python:local >/dev/null 2>&1 || import_base
build=(docker build --network host --force-rm --build-arg BASE=python:local)
{ "${build[@]}" --target build --tag windlass-build . && "${build[@]}" --tag windlass .; } >"$out/build.log" 2>&1 ||
    { tail -n 40 "$out/build.log"; exit 1; }
docker image prune --force >/dev/null

stop_docker
trap - EXIT
umount --quiet "$run/exec/netns/default" || true
rm -rf "$run" "$out/docker.img"
mke2fs -q -t ext4 -d "$out/docker" "$out/docker.img" 8G
