#!/usr/bin/env bash
# Unpack a Debian release into a directory, with what `make up` would install there, and buildx, Compose and curl. It gets no Python.
#   build-root.sh SUITE MIRROR DIRECTORY
set -euo pipefail
suite=$1
mirror=$2
root=$3
packages=(base-files base-passwd bash dash coreutils grep sed tar util-linux mount libc-bin libstdc++6 curl
    busybox-static iproute2 nftables docker.io docker-cli docker-buildx docker-compose)
# Only package scripts use these.
unused='.*perl.*|dpkg|debconf|adduser|passwd|init-system-helpers'
work=$root.apt
trap 'rm -rf "$work"' EXIT
umask 022
mkdir -p "$work"/{debs,empty,lists/partial} "$root"/usr/{bin,sbin,lib,lib64}
ln -s usr/{bin,sbin,lib,lib64} "$root"

# The machine's proxy and logins apply, but not its packages, sources and hooks.
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror $suite main" >"$work/sources.list"
cat >"$work/apt.conf" <<END
Dir::Etc { sourcelist "$work/sources.list"; sourceparts "$work/empty"; preferences "/dev/null"; preferencesparts "$work/empty"; };
Dir::State { status "/dev/null"; lists "$work/lists"; };
Dir::Cache { pkgcache "$work/cache"; srcpkgcache ""; };
Acquire { Retries "5"; GzipIndexes "false"; };
APT { Sandbox::User "root"; Default-Release ""; };
#clear APT::Update;
END
apt=(apt-get -qq --config-file "$work/apt.conf")
"${apt[@]}" update --error-on=any
cd "$work/debs"
"${apt[@]}" install --simulate --no-install-recommends "${packages[@]}" |
    awk '$1 == "Inst" { print $2 }' | grep -Evx "$unused" | xargs "${apt[@]}" download

# Unpacking is much faster than installing. The lines after the loop do what the packages' scripts would.
for deb in *.deb; do
    dpkg-deb --fsys-tarfile "$deb" |
        tar -C "$root" -x --keep-directory-symlink --exclude=./usr/share/{doc,man,info,locale} --exclude=gconv
done
cp "$root/usr/share/base-passwd/passwd.master" "$root/etc/passwd"
cp "$root/usr/share/base-passwd/group.master" "$root/etc/group"
for program in ip{,6}tables{,-save,-restore}; do
    ln -s xtables-nft-multi "$root/usr/sbin/$program"
done
rm -rf "$root/var/run"
ln -s ../run "$root/var/run"
