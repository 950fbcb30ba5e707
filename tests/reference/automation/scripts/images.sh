# A release job pushes and imports an image archive, runs it, and deletes it.
# Manual: manifests/images.md, reference/cli.md
source "$(dirname "$0")/observe.sh"
use_namespace images

# archive VERSION: write greeter.tar in the format of `docker save`.
archive() {
  mkdir -p root/bin saved
  cp "$(command -v busybox)" root/bin/busybox
  ln -sf busybox root/bin/sh
  echo "$1" >root/version
  tar -C root --sort=name --mtime=@0 --owner=0 --group=0 -cf saved/layer.tar bin version
  jq -n --arg layer "sha256:$(sha256sum <saved/layer.tar | cut -c-64)" --arg machine "$(dpkg --print-architecture)" \
    '{architecture: $machine, os: "linux", config: {Env: ["PATH=/bin"]}, rootfs: {type: "layers", diff_ids: [$layer]}}' \
    >saved/config.json
  echo '[{"Config": "config.json", "RepoTags": ["greeter:1"], "Layers": ["layer.tar"]}]' >saved/manifest.json
  tar -C saved -cf greeter.tar manifest.json config.json layer.tar
}
version_in() {
  job "$1" 'busybox cat /version' "$2" | windlass apply -f - --wait >&2 && windlass logs "job/$1" --no-prefix
}

archive first
exits 0 'windlass images push greeter.tar >reference.txt'
prints windlass.internal/images/greeter@sha256:DIGEST 'sed -E "s/[0-9a-f]{64}/DIGEST/" reference.txt'
prints "$(<reference.txt)" 'windlass images push greeter.tar'
shows 'windlass images list --pushed | awk "{print \$1, \$2}"'
prints first 'version_in by-tag windlass.internal/images/greeter:1'

archive second
exits 0 'windlass images push greeter.tar greeter:1'
prints second 'version_in moved-tag windlass.internal/images/greeter:1'
prints first 'version_in by-digest "$(<reference.txt)"'

shows 'windlass images import greeter.tar'
prints second 'version_in imported greeter:1'
shows 'windlass images list | sed -n 1p | tr -s " "'
exits 0 'windlass images list | grep -q greeter:1'
echo 'not an archive' >broken.tar
exits 1 'windlass images import broken.tar'
exits 1 'windlass images push ./broken.tar broken:1'

shows 'windlass images delete greeter:1; echo $?'
windlass delete jobs --all >&2
exits 0 'windlass images push greeter.tar spare:1'
shows 'windlass images delete spare:1'
exits 1 'windlass images list --pushed | grep spare:1'
exits 1 'windlass images delete absent:1'
