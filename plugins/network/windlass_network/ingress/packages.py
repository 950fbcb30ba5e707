"""The packages that the ingress needs."""

from windlass.plugin.hostfs.packages import install_command, install_hint


def nginx_hint() -> str:
    """Return how to install nginx, with its optional Lua module if the distribution has a package of it."""
    if install_command("libnginx-mod-http-lua"):
        return install_hint("nginx", "libnginx-mod-http-lua")
    return install_hint("nginx")
