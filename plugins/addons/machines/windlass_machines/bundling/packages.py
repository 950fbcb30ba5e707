"""The system packages that a site needs. They differ between distributions, so a bundle only lists them."""

from collections.abc import Sequence

from windlass_cluster.wheelhouse import Platform

REQUIRED = {"iproute2": "links and routes", "nftables": "Services, egress and NetworkPolicies"}
OPTIONAL = {
    "busybox-static": "`windlass hello`, and the pod checks of `windlass doctor`",
    "docker.io": "the runtime docker",
    "containerd runc": "the runtime containerd",
    "openssh-client": "`windlass machines add`, on a control plane",
    "openssh-server": "`windlass machines add`, on the new machines",
    "libzookeeper-java default-jre-headless": "several control planes",
    "nginx-core libnginx-mod-http-lua": "the ingress",
    "dbus": "resource limits with systemd",
    "wireguard-go": "--encrypt, if the kernel lacks WireGuard",
    "containernetworking-plugins": "--network cni",
    "e2fsprogs": "volumes with a size limit",
    "restic": "backups of volumes",
    "nfs-common": "volumes on NFS",
    "rclone fuse3": "volumes on S3, SFTP and WebDAV",
}


def package_list(platforms: Sequence[Platform]) -> str:
    """Return the text of a bundle's `packages.txt`. Without its comments, it has only names."""
    pythons = " or ".join(dict.fromkeys(platform.python for platform in platforms))
    width = max(map(len, OPTIONAL))
    lines = [f"# The names are those of Debian. Every machine needs Python {pythons}, and:"]
    lines += [f"{names:<{width}}  # {purpose}" for names, purpose in REQUIRED.items()]
    lines += ["# Each of these is for one feature:"]
    lines += [f"{names:<{width}}  # {purpose}" for names, purpose in OPTIONAL.items()]
    return "\n".join(lines) + "\n"
