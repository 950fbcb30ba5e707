"""Makes rclone accept an SFTP server of which `known_hosts` has only some keys.

A server has keys of several types, and presents the one that the client prefers. OpenSSH prefers the types that it
knows, so a user's file often has only an Ed25519 key. rclone prefers ECDSA whatever the file has, and then reports a
mismatch. A recent rclone can be given the types. For an older one, `ssh` logs in with the known key, and the server
proves over that connection that it also owns the others. An unverified `ssh-keyscan` would defeat the file's purpose.
"""

import hmac
import re
import shutil
import tempfile
from base64 import b64decode, b64encode
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from windlass.plugin.hostfs.files import write_atomically
from windlass_storage.remote.programs import environment, run
from windlass_storage.remote.share import Address
from windlass_storage.remote.worker.layout import ShareError

SSH_PORT = 22
PREFERRED_BY_RCLONE = "ecdsa-sha2-nistp256"
ALGORITHMS = {
    "ssh-ed25519": "ssh-ed25519",
    "ecdsa-sha2-nistp256": "ecdsa-sha2-nistp256",
    "ecdsa-sha2-nistp384": "ecdsa-sha2-nistp384",
    "ecdsa-sha2-nistp521": "ecdsa-sha2-nistp521",
    "ssh-rsa": "rsa-sha2-512 rsa-sha2-256 ssh-rsa",
}
"""By the type of a key."""
LOGIN_SECONDS = 20.0
_ALIAS = "share"
_ASKPASS = "#!/bin/sh\nprintf '%s\\n' \"$ASKPASS_ANSWER\"\n"
_proven: dict[tuple[Address, str], list[Key]] = {}
"""By the address and the text of `known_hosts`, so that a process logs in only once."""


class Key(NamedTuple):
    """A server's public key, in Base64."""

    type: str
    data: str


def keyscan_command(address: Address) -> str:
    """Return the command that prints a server's keys. Pure."""
    port = "" if address.port in (None, SSH_PORT) else f"-p {address.port} "
    return f"ssh-keyscan {port}{_host(address)}"


def algorithms(address: Address, known_hosts: str) -> str:
    """Return rclone's option `host_key_algorithms`, or '' for its default. Pure."""
    found = [ALGORITHMS[key.type] for key in _known_keys(address, known_hosts) if key.type in ALGORITHMS]
    return " ".join(dict.fromkeys(found))


def with_other_keys(directory: Path, address: Address, secret: Mapping[str, str]) -> str:
    """Return a Secret's `known_hosts`, with the server's other keys if rclone may need them. Blocks."""
    text = secret["known_hosts_file"]
    known = _known_keys(address, text)
    if not known or any(key.type == PREFERRED_BY_RCLONE for key in known):
        return text
    if (address, text) not in _proven:
        # rclone may succeed all the same. If it does not, its error has the reason.
        with suppress(ShareError), tempfile.TemporaryDirectory(dir=directory) as temporary:
            _proven[address, text] = _log_in(Path(temporary), address, secret, known)
    lines = [f"{_name(address)} {key.type} {key.data}" for key in _proven.get((address, text), ())]
    return "\n".join([text, *lines, ""])


def _host(address: Address) -> str:
    return address.host.strip("[]")


def _name(address: Address) -> str:
    """Return a server's name in `known_hosts`."""
    return _host(address) if address.port in (None, SSH_PORT) else f"[{_host(address)}]:{address.port}"


def _known_keys(address: Address, known_hosts: str) -> list[Key]:
    """Return a server's keys. There are none if an authority vouches for it, because rclone prefers certificates."""
    name = _name(address)
    keys = []
    revoked = []
    for line in known_hosts.splitlines():
        match line.split():
            case ["@cert-authority", hosts, *_] if _matches(hosts, name):
                return []
            case ["@revoked", _, key_type, data, *_]:
                revoked.append(Key(key_type, data))
            case [hosts, key_type, data, *_] if not hosts.startswith(("#", "@")) and _matches(hosts, name):
                keys.append(Key(key_type, data))
    return [key for key in keys if key not in revoked]


def _matches(hosts: str, name: str) -> bool:
    if hosts.startswith("|1|"):
        salt, _, digest = hosts.removeprefix("|1|").partition("|")
        try:
            return b64encode(hmac.digest(b64decode(salt), name.encode(), "sha1")).decode() == digest
        except ValueError:
            return False
    matching = [pattern for pattern in hosts.split(",") if _matches_pattern(pattern.removeprefix("!"), name)]
    return bool(matching) and not any(pattern.startswith("!") for pattern in matching)


def _matches_pattern(pattern: str, name: str) -> bool:
    expression = re.escape(pattern).replace(r"\*", ".*").replace(r"\?", ".")
    return re.fullmatch(expression, name, re.IGNORECASE) is not None


def _log_in(directory: Path, address: Address, secret: Mapping[str, str], known: list[Key]) -> list[Key]:
    """Return the further keys that the server proves to own. Raises ShareError."""
    program = shutil.which("ssh", path=environment()["PATH"])
    if program is None:
        raise ShareError("the node lacks ssh")
    # ssh updates no entry that has a wildcard or several names.
    hosts = directory / "known_hosts"
    hosts.write_text("".join(f"{_ALIAS} {key.type} {key.data}\n" for key in known))
    askpass = directory / "askpass"
    askpass.write_text(_ASKPASS)
    askpass.chmod(0o700)
    options = {
        "Port": str(address.port or SSH_PORT),
        "HostKeyAlias": _ALIAS,
        "UserKnownHostsFile": f'"{hosts}"',
        "GlobalKnownHostsFile": "/dev/null",
        "StrictHostKeyChecking": "yes",
        "CheckHostIP": "no",
        "UpdateHostKeys": "yes",
        "NumberOfPasswordPrompts": "1",
        "PreferredAuthentications": "password,keyboard-interactive",
    }
    answer = secret.get("pass", "")
    if "key_file" in secret:
        identity = directory / "identity"
        write_atomically(identity, "\n".join([*secret["key_file"].splitlines(), ""]))
        options |= {"IdentityFile": f'"{identity}"', "IdentitiesOnly": "yes", "PreferredAuthentications": "publickey"}
        answer = secret.get("key_file_pass", "")
    flags = [f"-o{name}={value}" for name, value in options.items()]
    command = (program, "-F/dev/null", *flags, "-l", address.user, "-s", "--", _host(address), "sftp")
    variables = {"SSH_ASKPASS": str(askpass), "SSH_ASKPASS_REQUIRE": "force", "ASKPASS_ANSWER": answer}
    done = run(*command, variables=variables, timeout_seconds=LOGIN_SECONDS)
    if done.returncode:
        raise ShareError(f"ssh exited with {done.returncode}")
    found = [Key(*line.split()[1:3]) for line in hosts.read_text().splitlines()]
    return [key for key in found if key not in known]
