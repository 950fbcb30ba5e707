#!/usr/bin/env bash
# Put conda-forge's Python into a root file system, as docs/start/installation.md says. Debian 13 has only an older one.
#   install-python.sh ROOT linux-64|linux-aarch64
set -euo pipefail
root=$1 platform=$2
version=$(cat "$(dirname "$0")/../../.python-version")
link=$root/usr/local/bin/python$version
[ ! -L "$link" ] || exit 0
rm -rf "$root/opt/python"
CONDA_OVERRIDE_GLIBC=2.41 micromamba create --yes --quiet --always-copy --no-pyc --platform "$platform" \
    --prefix "$root/opt/python" --relocate-prefix /opt/python --override-channels --channel conda-forge "python=$version"
mkdir -p "${link%/*}"
ln -s "/opt/python/bin/python$version" "$link"
