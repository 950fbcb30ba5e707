"""Recognize what sops has encrypted, and decrypt it with the `sops` program.

sops replaces each value of a file with `ENC[...]`, and adds its metadata in the file's own format. That metadata
identifies the format here, because names such as `.env.production` and standard input do not. The text goes through
pipes, so plaintext is never on the disk or in a command line.

Only commands decrypt, with their user's keys. They import this module after `text.may_have_ciphertext`.
"""

import json
import re
import subprocess
from functools import lru_cache

from windlass.errors import ConfigError

TIMEOUT_SECONDS = 300
"""A key may need its user's passphrase."""
_VALUE = r"ENC\[AES256_GCM,data:[\w+/=]*,iv:[\w+/=]+,tag:[\w+/=]+,type:\w+\]"
_OUTSIDE_COMMENTS = re.compile(rf"^(?![ \t]*#).*?{_VALUE}", re.MULTILINE)
_YAML_METADATA = re.compile(r"^sops:\n((?:[ \t].*\n?|\n)*)", re.MULTILINE)
_YAML_MAC = re.compile(rf"^ +mac: ['\"]?({_VALUE})", re.MULTILINE)
_DOTENV_MAC = re.compile(rf"^sops_mac={_VALUE}", re.MULTILINE)
_INI_SECTION = re.compile(r"^\[sops\]$", re.MULTILINE)
_MAC_MISMATCH = 51
"""An exit status of sops."""
_CHANGED = (
    "the file was changed after its encryption; restore it, and change it with `sops edit`. "
    "For the output of Kustomize, use -k"
)


def has_ciphertext(text: str) -> bool:
    """Return whether a text has an encrypted value outside its comment lines."""
    return bool(_OUTSIDE_COMMENTS.search(text))


def yaml_mac(document: str) -> str:
    """Return the checksum in the metadata of a YAML document, or ''. All documents of one file have the same."""
    metadata = _YAML_METADATA.search(document)
    mac = _YAML_MAC.search(metadata[1]) if metadata else None
    return mac[1] if mac else ""


def is_only_metadata(document: str) -> bool:
    """Return whether a YAML document was empty before its encryption. sops would decrypt it to `{}`."""
    lines = _YAML_METADATA.sub("", document).splitlines()
    return bool(yaml_mac(document)) and all(line.startswith(("#", "---")) or not line.strip() for line in lines)


def format_of(name: str, text: str) -> str:
    """Return sops' name for the format of an encrypted file, or '' if the text has no metadata of sops."""
    if yaml_mac(text):
        return "yaml"
    if _DOTENV_MAC.search(text):
        return "dotenv"
    if _INI_SECTION.search(text) and has_ciphertext(text):
        return "ini"
    try:
        document = json.loads(text)
    except ValueError, RecursionError:
        return ""
    if not isinstance(document, dict) or not isinstance(document.get("sops"), dict) or "mac" not in document["sops"]:
        return ""
    # sops wraps any other file as the value of `data`. Only the name distinguishes JSON with just that key.
    is_wrapped = document.keys() == {"data", "sops"} and isinstance(document["data"], str)
    return "binary" if is_wrapped and not name.endswith(".json") else "json"


def decrypt(name: str, text: str, *, checks_mac: bool = True) -> bytes:
    """Return the plaintext of a file that has ciphertext. Blocks. Raises ConfigError, which starts with `name`.

    The checksum covers the order of the values and the unencrypted ones. Without `checks_mac`, each encrypted value is
    still authenticated, together with its key.
    """
    file_format = format_of(name, text)
    if not file_format:
        raise ConfigError(
            f"{name}: a value is encrypted with sops, but sops' metadata is missing, so it cannot be decrypted; "
            "use the whole file that sops wrote"
        )
    try:
        return _run(text, file_format, checks_mac=checks_mac)
    except FileNotFoundError:
        cause = "the program `sops` is not on the PATH; install it from https://getsops.io"
    except OSError as error:
        cause = f"`sops` cannot be started: {error.strerror}"
    except subprocess.TimeoutExpired:
        cause = f"`sops` did not finish within {TIMEOUT_SECONDS} s"
    except subprocess.CalledProcessError as error:
        messages = error.stderr.decode(errors="replace").strip() or f"exit status {error.returncode}"
        cause = _CHANGED if error.returncode == _MAC_MISMATCH else f"`sops` failed: {messages}"
    raise ConfigError(f"{name}: encrypted with sops, and cannot be decrypted: {cause}")


@lru_cache(maxsize=64)  # a command reads some files several times, and a key may need a passphrase or a touch
def _run(text: str, file_format: str, *, checks_mac: bool) -> bytes:
    command = ["sops", "--decrypt", "--input-type", file_format, "--output-type", file_format]
    if not checks_mac:
        command.append("--ignore-mac")
    command.append("/dev/stdin")
    done = subprocess.run(  # noqa: S603 - no shell
        command, input=text.encode(), capture_output=True, check=True, timeout=TIMEOUT_SECONDS
    )
    return done.stdout
