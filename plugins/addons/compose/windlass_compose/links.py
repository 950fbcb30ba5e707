"""Explains why a symbolic link cannot be put into a volume on S3, SFTP or WebDAV. Pure."""

from collections.abc import Iterable

from windlass import Obj
from windlass.objects import annotations_of
from windlass_kinds.objects.volumes import STORAGE_PROVISIONER, storage_class_of

NO_LINKS = "the volume's storage has no links"
"""In a node's error, when it fills a volume from an image or from a copy of the project's files."""


def remote_claims(claims: Iterable[Obj]) -> list[Obj]:
    """Return the claims in remote storage. Which service that is, only an administrator can read."""
    return [claim for claim in claims if annotations_of(claim).get(STORAGE_PROVISIONER) == "windlass.dev/remote"]


def describe_classes(claims: Iterable[Obj]) -> str:
    """Name each claim with its StorageClass."""
    return ", ".join(
        f"claim {claim['metadata']['name']} has StorageClass {storage_class_of(claim)}" for claim in claims
    )


def move_command(claim: Obj) -> str:
    """Return the command that gives a claim a volume with links."""
    return "`windlass volumes move {name} -n {namespace} --storage-class standard`".format_map(claim["metadata"])
