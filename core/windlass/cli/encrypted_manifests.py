"""Decrypt the manifests that sops has encrypted.

One stream may join several files, so each run of documents with the same checksum is decrypted by itself. Kustomize
sorts and adds fields, which invalidates the checksum, and its generators put encrypted files into a Secret's `data`.
"""

import base64
import re
from itertools import filterfalse, groupby
from typing import Any

from windlass.apimachinery.parsing.ciphertext import KEEP_HINT, decoded, find_ciphertext, stays_encrypted
from windlass.apimachinery.parsing.manifests import split_manifests
from windlass.apimachinery.parsing.yamlparse import Budget
from windlass.apimachinery.parsing.yamlwrite import to_yaml_stream
from windlass.apimachinery.types import Obj
from windlass.config import sops
from windlass.config.text import decode_text, decrypted, is_encrypted, may_have_ciphertext
from windlass.errors import BadRequestError, ConfigError

_DOCUMENT_START = re.compile(r"^(?=---\s)", re.MULTILINE)


def decrypt_manifests(name: str, content: bytes, budget: Budget, *, names_only: bool, is_built: bool) -> bytes:
    """Return a manifest file with its documents decrypted. Blocks. Raises ConfigError and TooLargeError.

    With `names_only`, that happens only if the objects cannot be identified otherwise. `is_built` means by Kustomize.
    """

    def encryption_of(document: str) -> str:
        """Return what the documents of one encrypted file have in common, or '' for a document that stays as it is."""
        if not sops.format_of(name, document):
            return ""
        objects = _objects(document, budget)
        if objects and all(stays_encrypted(obj) or (names_only and _has_plain_name(obj)) for obj in objects):
            return ""
        return document if is_built else sops.yaml_mac(document) or document

    parts: list[str] = []
    documents = filterfalse(sops.is_only_metadata, _DOCUMENT_START.split(decode_text(content)))
    for encryption, of_one_file in groupby(documents, encryption_of):
        text = "".join(of_one_file)
        if encryption:
            separator = "---\n" if parts else ""
            text = separator + sops.decrypt(name, text, checks_mac=not is_built).decode()
        parts.append(text)
    plain = "".join(parts).encode()
    if is_built and not names_only and may_have_ciphertext(plain):
        manifests = split_manifests(plain, budget, name)
        return to_yaml_stream(_with_generated_values(manifest.obj) for manifest in manifests).encode()
    return plain


def reject_ciphertext(name: str, content: bytes, budget: Budget) -> None:
    """Raise ConfigError if ciphertext remains in a manifest file after its decryption."""
    place = find_ciphertext(name, content, budget)
    if place:
        raise ConfigError(
            f"{place}: the value is encrypted with sops, but the manifest is not; "
            f"put the plaintext into a Secret and encrypt its whole file, or, {KEEP_HINT}"
        )


def _objects(document: str, budget: Budget) -> list[Any]:
    try:
        return [manifest.obj for manifest in split_manifests(document.encode(), budget)]
    except BadRequestError:  # sops reports it
        return []


def _has_plain_name(obj: Any) -> bool:
    metadata = obj.get("metadata") if isinstance(obj, dict) else None
    if not isinstance(metadata, dict):
        return False
    identity = (obj.get("apiVersion"), obj.get("kind"), metadata.get("name"), metadata.get("namespace"))
    return not sops.has_ciphertext(str(identity))


def _with_generated_values(obj: Obj) -> Obj:
    """Decrypt what a `secretGenerator` has read. A ConfigMap is left to be rejected, since more users can read it."""
    if obj.get("kind") != "Secret" or not isinstance(obj.get("data"), dict) or stays_encrypted(obj):
        return obj
    name = f"secret/{obj['metadata']['name']}"
    data = {key: str(value) for key, value in obj["data"].items()}
    if "sops_mac" in data:
        data = _with_env_file(name, data)
    for key, value in data.items():
        content = decoded(value)
        if is_encrypted(content):
            data[key] = base64.b64encode(decrypted(f"{name}: {key}", content)).decode()
    return obj | {"data": data}


def _with_env_file(name: str, data: dict[str, str]) -> dict[str, str]:
    """Decrypt the keys from `envs`, where Kustomize has made a key of each line, also of sops' metadata."""
    values = {key: decoded(value).decode(errors="replace") for key, value in data.items()}
    encrypted = [key for key, value in values.items() if key.startswith("sops_") or value.startswith("ENC[AES256_GCM,")]
    env_file = "".join(f"{key}={values[key]}\n" for key in encrypted)
    plain = {key: value for key, value in data.items() if key not in encrypted}
    for line in sops.decrypt(name, env_file, checks_mac=False).splitlines():
        key, _, value = line.partition(b"=")
        plain[key.decode()] = base64.b64encode(value).decode()
    return plain
