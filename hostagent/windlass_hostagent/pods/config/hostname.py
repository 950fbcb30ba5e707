"""A pod's host name, domain and /etc/hosts, as the kubelet builds them. Pure."""

import re
from collections.abc import Sequence

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of

OWN_NAMES = "windlass.dev/own-names"
NODE_NAMES = "windlass.dev/node-names"
_HOST_NAME = re.compile(r"[\w.-]{1,253}", re.ASCII)
LABEL_LENGTH = 63
KERNEL_LENGTH = 64
"""Linux's HOST_NAME_MAX."""
HEADER = "# Kubernetes-managed hosts file.\n"
HOST_NETWORK_HEADER = "# Kubernetes-managed hosts file (host network).\n"
LOCAL = (
    "127.0.0.1\tlocalhost\n"
    "::1\tlocalhost ip6-localhost ip6-loopback\n"
    "fe00::0\tip6-localnet\n"
    "fe00::0\tip6-mcastprefix\n"
    "fe00::1\tip6-allnodes\n"
    "fe00::2\tip6-allrouters\n"
)


class HostnameError(Exception):
    """A pod's fully qualified name does not fit the kernel's field."""


def short_name(pod: ObjView) -> str:
    """Return `hostnameOverride`, `hostname` or else the pod's name, truncated to the length of a DNS label."""
    name = pod["spec"].get("hostnameOverride") or pod["spec"].get("hostname") or pod["metadata"]["name"]
    return str(name)[:LABEL_LENGTH].rstrip("-.")


def domain(pod: ObjView, cluster_domain: str) -> str:
    """Return the pod's domain, or '' if it has no `subdomain` or overrides its host name."""
    if pod["spec"].get("hostnameOverride"):
        return ""
    subdomain = pod["spec"].get("subdomain")
    return f"{subdomain}.{pod['metadata']['namespace']}.svc.{cluster_domain}" if subdomain else ""


def kernel_name(pod: ObjView, cluster_domain: str) -> str:
    """Return the host name inside the pod. Raises HostnameError if it is too long."""
    name = short_name(pod)
    where = domain(pod, cluster_domain)
    if not pod["spec"].get("setHostnameAsFQDN") or not where:
        return name
    full = f"{name}.{where}"
    if len(full) > KERNEL_LENGTH:
        raise HostnameError(
            f"failed to construct FQDN from pod hostname and cluster domain, FQDN {full} is too long "
            f"({KERNEL_LENGTH} characters is the max, {len(full)} characters requested)"
        )
    return full


def _names_in(pod: ObjView, annotation: str) -> list[str]:
    """Return the names in an annotation. Anything that is not a host name is left out."""
    return [name for name in annotations_of(pod).get(annotation, "").split() if _HOST_NAME.fullmatch(name)]


def hosts_file(
    pod: ObjView, ips: Sequence[str], cluster_domain: str, node_hosts: str = "", node_ips: Sequence[str] = ()
) -> str:
    """Return the content of /etc/hosts. A pod on the host network gets the node's, `node_hosts`."""
    if pod["spec"].get("hostNetwork"):
        text = HOST_NETWORK_HEADER + node_hosts
        if not text.endswith("\n"):
            text += "\n"
    else:
        name = short_name(pod)
        where = domain(pod, cluster_domain)
        names = f"{name}.{where}\t{name}" if where else name
        names += "".join(f"\t{own}" for own in _names_in(pod, OWN_NAMES))
        text = HEADER + LOCAL + "".join(f"{ip}\t{names}\n" for ip in ips)
    text += "".join(f"{ip}\t{name}\n" for name in _names_in(pod, NODE_NAMES) for ip in node_ips)
    aliases = pod["spec"].get("hostAliases") or ()
    if aliases:
        text += "\n# Entries added by HostAliases.\n"
        text += "".join(f"{alias['ip']}\t" + "\t".join(alias.get("hostnames") or ()) + "\n" for alias in aliases)
    return text
