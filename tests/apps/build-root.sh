#!/usr/bin/env bash
# Build a root file system that replaces the images `python`, `postgres`, `redis` and `nginx` where there is no registry,
# from this system's Debian or Ubuntu packages. /wheels has the wheels of a requirements file, so that `docker build` needs no network.
#   build-root.sh PYTHON REQUIREMENTS FILE.tar
set -euo pipefail
python=$1 requirements=$2 archive=$3
packages=(dash coreutils util-linux libc-bin python3-pip python3-django python3-psycopg2 python3-redis postgresql redis-server nginx)
# Dependencies that only package scripts, Debian's cluster tools and PostgreSQL's JIT compiler use.
unused='libllvm.*|libz3.*|.*perl.*|locales.*|dpkg|debconf|adduser|passwd|openssl|ssl-cert|postgresql(-client)?-common'
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
umask 022
mkdir -p "$work"/{debs,lists/partial} "$root"/{usr/{bin,sbin,lib,lib64,local/bin},var/run/postgresql}
ln -s usr/{bin,sbin,lib,lib64} "$root"

# With an empty list of installed packages, apt resolves all dependencies.
apt=(apt-get -qq -o Dir::State::status=/dev/null -o Dir::Cache::pkgcache="$work/cache" -o APT::Sandbox::User=root)
download() (
    cd "$work/debs"
    "${apt[@]}" install --simulate --no-install-recommends "${packages[@]}" |
        awk '$1 == "Inst" { print $2 }' | grep -Evx "$unused" | xargs "${apt[@]}" download
)
if ! download; then
    echo "retrying with current package lists"
    apt+=(-o Dir::State::lists="$work/lists")
    "${apt[@]}" update || echo "some package lists could not be updated"
    download
fi

# Unpacking is much faster than installing. The lines after the loop do what the packages' scripts would.
for deb in "$work"/debs/*.deb; do
    dpkg-deb --fsys-tarfile "$deb" | tar -C "$root" -x --keep-directory-symlink \
        --exclude=./usr/share/{doc,man,info,locale} --exclude={gconv,bitcode,'llvmjit*',zoneinfo/right,EXTERNALLY-MANAGED}
done
printf '%s\n' root:x:0:0::/root:/bin/sh postgres:x:999:999::/var/run/postgresql:/bin/sh >"$root/etc/passwd"
printf '%s\n' root:x:0: postgres:x:999: >"$root/etc/group"
chown 999:999 "$root/var/run/postgresql"
install -d -m 1777 "$root/tmp"
ln -sr "$root"/usr/lib/postgresql/*/bin/* "$root/usr/local/bin/"
ln -s python3 "$root/usr/bin/python"
chroot "$root" /usr/bin/python -m compileall -qq /usr/lib

install -m 755 "$(dirname "$0")/start-postgres" "$root/usr/local/bin/"
version=$(readlink "$root/usr/bin/python3")
"$python" -m pip download --quiet --quiet --only-binary=:all: --python-version="${version#python}" \
    --requirement="$requirements" --dest="$root/wheels"
printf '%s\n' '[install]' 'no-index = true' 'find-links = /wheels' >"$root/etc/pip.conf"
tar -C "$root" -cf "$archive.new" .
mv "$archive.new" "$archive"
