"""Expand the short syntax of keys, and resolve their paths. Each expander returns any other value unchanged."""

import re
from typing import Any

from windlass_compose.loading import values
from windlass_compose.loading.session import Keys, blaming, shown
from windlass_compose.loading.shapes import Context, Expander, Listed, clean_path

_PORT_SYNTAX = "[[IP:]HOST_PORT:]CONTAINER_PORT[/tcp|udp|sctp], with ports up to 65535"
_NODES_PER_PORT = 10
"""What a port costs when it is written in long syntax."""
_MAX_PORT = 65535
_MAX_HOST_LENGTH = 255
_PROPAGATIONS = ("rprivate", "private", "rshared", "shared", "rslave", "slave")
_WINDOWS_PATH = re.compile(r"[a-zA-Z]:[/\\]|\\\\")
_REMOTE_FILE = re.compile(r".*://|git@")
_REMOTE_CONTEXT = re.compile(rf"{_REMOTE_FILE.pattern}|github\.com/|service:")
# One letter before a colon is a Windows drive.
_MOUNT_PART = re.compile(r"((?:[^\W\d_]:)?[^:]*):")


def listed(value: Any, _keys: Keys, _context: Context) -> Any:
    """Expand a string to a list of one."""
    return [value] if isinstance(value, str) else value


def dns_servers(value: Any, keys: Keys, context: Context) -> Any:
    """Expand `dns`, where an unset variable leaves no entry."""
    servers = listed(value, keys, context)
    return [server for server in servers if server != ""] if isinstance(servers, list) else servers


def under(key: str) -> Expander:
    """Return an expander for a string that stands for one key of a mapping."""
    return lambda value, _keys, _context: {key: value} if isinstance(value, str) else value


def names(each: dict[str, Any] | None) -> Expander:
    """Return an expander for a list of names that stands for a mapping."""

    def expand(value: Any, keys: Keys, _context: Context) -> Any:
        if not isinstance(value, list):
            return value
        expanded = dict.fromkeys(_strings(value, keys), each)
        if len(expanded) < len(value):
            raise ValueError("has the same item twice; remove one")
        return expanded

    return expand


def assignments(value: Any, keys: Keys, _context: Context) -> Any:
    """Expand a list of `NAME=value` and `NAME`."""
    if not isinstance(value, list):
        return value
    parts = [entry.partition("=") for entry in _strings(value, keys)]
    return Listed({name: assigned if equals else None for name, equals, assigned in parts})


def variables(value: Any, keys: Keys, context: Context) -> Any:
    """Expand a list of variables."""
    expanded = assignments(value, keys, context)
    if not isinstance(expanded, Listed):
        return expanded
    for name in expanded:
        if name[-1:].isspace():
            raise ValueError(f"the name '{shown(name)}' ends with a space; remove it")
    return expanded


def _strings(items: list[Any], keys: Keys) -> list[str]:
    for index, item in enumerate(items):
        with blaming((*keys, index)):
            values.text(item)
    return items


def local_path(value: Any, _keys: Keys, context: Context) -> Any:
    """Resolve a path."""
    return context.absolute(value) if isinstance(value, str) and not _WINDOWS_PATH.match(value) else value


def compose_file(value: Any, keys: Keys, context: Context) -> Any:
    """Resolve the path of a file to include or extend."""
    if isinstance(value, str) and _REMOTE_FILE.match(value):
        raise ValueError(
            "files in Git repositories and registries are not fetched; download the file and give its path"
        )
    return local_path(value, keys, context)


def build_context(value: Any, _keys: Keys, context: Context) -> Any:
    """Resolve a build context, unless it is a URL or a service."""
    return context.absolute(value) if isinstance(value, str) and not _REMOTE_CONTEXT.match(value) else value


def health_test(value: Any, _keys: Keys, _context: Context) -> Any:
    """Expand a shell command."""
    return ["CMD-SHELL", value] if isinstance(value, str) else value


def gpus(value: Any, _keys: Keys, _context: Context) -> Any:
    """Expand `all`."""
    return [{"count": "all"}] if value == "all" else value


def external(value: Any, keys: Keys, context: Context) -> Any:
    """Expand the obsolete `external: {name: ...}` of a resource."""
    if not isinstance(value, dict) or not isinstance(value.get("external"), dict):
        return value
    expanded = value | {"external": True}
    if "name" in value["external"]:
        name = value["external"]["name"]
        if expanded.setdefault("name", name) != name:
            raise ValueError("`name` and `external.name` differ; keep `name`, with `external: true`")
        context.warn(keys, "`external.name` is obsolete; use `name` with `external: true`")
    return expanded


def extra_hosts(value: Any, keys: Keys, context: Context) -> Any:
    """Expand every form of `extra_hosts` to a list of `host=address`."""
    if isinstance(value, dict):
        lists = {host: item if isinstance(item, list) else [item] for host, item in value.items()}
        pairs = [(host, values.text(address)) for host, addresses in lists.items() for address in addresses]
    elif isinstance(value, list):
        pairs = []
        for entry in _strings(value, keys):
            host, separator, addresses = entry.partition("=" if "=" in entry else ":")
            if not separator:
                raise values.expected("HOST=ADDRESS", entry)
            context.session.charge(nodes=addresses.count(","))
            pairs += [(host, address) for address in addresses.split(",")]
    else:
        return value
    for host, _address in pairs:
        if not 0 < len(host) <= _MAX_HOST_LENGTH or ":" in host or "=" in host:
            raise values.expected("a host name", host)
    return [f"{host}={_without_brackets(address)}" for host, address in pairs]


def _without_brackets(address: str) -> str:
    return address[1:-1] if address.startswith("[") and address.endswith("]") else address


def device(value: Any, _keys: Keys, _context: Context) -> Any:
    """Expand `SOURCE[:TARGET[:PERMISSIONS]]`."""
    if not isinstance(value, str):
        return value
    source, _, rest = value.partition(":")
    target, has_permissions, permissions = rest.partition(":")
    if ":" in permissions:
        raise values.expected("SOURCE[:TARGET[:PERMISSIONS]]", value)
    return {"source": source, "target": target or source, "permissions": permissions if has_permissions else "rwm"}


def port(value: Any, _keys: Keys, context: Context) -> Any:
    """Expand a port to one mapping for each port of the container."""
    if isinstance(value, dict):
        return value
    written = values.text_or_integer(value)
    host_part, _, target = written.rpartition(":")
    address, _, published = host_part.rpartition(":")
    target, _, protocol = target.partition("/")
    common = {"mode": "ingress", "protocol": protocol.lower() or "tcp"}
    host_ip = _without_brackets(address)
    if host_ip:
        common["host_ip"] = values.ip_address(host_ip)
    targets = _port_range(target)
    hosts = _port_range(published)
    if not targets or (published and not hosts) or common["protocol"] not in ("tcp", "udp", "sctp"):
        raise values.expected(_PORT_SYNTAX, written)
    context.session.charge(nodes=len(targets) * _NODES_PER_PORT)
    if not hosts:
        return [common | {"target": number} for number in targets]
    if len(hosts) == len(targets):
        return [
            common | {"target": inner, "published": str(outer)} for outer, inner in zip(hosts, targets, strict=True)
        ]
    if len(targets) > 1:
        raise values.expected("port ranges of the same length", written)
    return common | {"target": targets[0], "published": f"{hosts[0]}-{hosts[-1]}"}


def _port_range(text: str) -> range:
    """Return the ports of `80` or `80-89`, or none if the text is invalid."""
    found = re.fullmatch(r"\+?([0-9]{1,9})(?:-([0-9]{1,9}))?", text)
    if found is None or int(found[2] or found[1]) > _MAX_PORT:
        return range(0)
    return range(int(found[1]), int(found[2] or found[1]) + 1)


def mount(value: Any, keys: Keys, context: Context) -> Any:
    """Expand `[SOURCE:]TARGET[:OPTIONS]`, and resolve the source of a bind mount."""
    if isinstance(value, str):
        value = _short_mount(value)
    if not isinstance(value, dict):
        return value
    if not isinstance(value.get("target"), str):
        raise ValueError("the key `target` is missing; add the path in the container")  # noqa: TRY004
    expanded = value | {"target": clean_path(value["target"]) if value["target"] else ""}
    if value.get("type") == "bind":
        if "source" not in value:
            raise ValueError("the key `source` is missing; add the path on the host")
        expanded["source"] = local_path(value["source"], keys, context)
    return expanded


def _short_mount(written: str) -> dict[str, Any]:
    if 0 < len(written) <= 2:  # Compose reads these as a target, so that a Windows drive such as `c:` is not split
        return {"type": "volume", "target": written}
    parts = _MOUNT_PART.findall(f"{written}:")
    if "" in parts or len(parts) > 3:
        raise values.expected("[SOURCE:]TARGET[:OPTIONS]", written)
    if len(parts) == 1:  # an anonymous volume has no source
        parts.insert(0, "")
    source, target, *rest = parts
    options = rest[0].split(",") if rest else []
    expanded: dict[str, Any] = {"type": "volume", "source": source, "target": target}
    for option in options:
        if option in ("ro", "rw"):
            expanded["read_only"] = option == "ro"
        elif option == "nocopy":
            expanded["volume"] = {"nocopy": True}
        elif option in _PROPAGATIONS:
            expanded.setdefault("bind", {})["propagation"] = option
        elif option in ("z", "Z"):
            expanded.setdefault("bind", {})["selinux"] = option
    if re.match(r"[./~]|\\\\|[^\W\d_]:", source):
        expanded["type"] = "bind"
    expanded.setdefault(expanded["type"], {})
    return expanded
