"""Image references and digests. Pure."""

import re
from dataclasses import dataclass
from typing import Self

from windlass import RuntimeDriverError
from windlass_oci.registries.settings import DOCKER_HUB, canonical

DIGEST = re.compile(r"sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128}")
_COMPONENT = r"[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*"
_REGISTRY = re.compile(r"(?:[a-zA-Z0-9][a-zA-Z0-9.-]*|\[[0-9a-fA-F:]+\])(?::(?P<port>[0-9]{1,5}))?")
_PATH = re.compile(rf"({_COMPONENT}(?:/{_COMPONENT})*)(?::(\w[\w.-]{{0,127}}))?(?:@({DIGEST.pattern}))?", re.ASCII)


@dataclass(frozen=True, slots=True)
class Reference:
    """An image's name with Docker's defaults: `nginx` is `docker.io/library/nginx:latest`."""

    registry: str
    repository: str
    tag: str = ""
    digest: str = ""

    @classmethod
    def parse(cls, image: str) -> Self:
        """Parse `[REGISTRY/]REPOSITORY[:TAG][@DIGEST]`. Raises RuntimeDriverError with the reason InvalidImageName."""
        registry, slash, path = image.partition("/")
        if not slash or not (
            "." in registry or ":" in registry or registry == "localhost" or registry != registry.lower()
        ):
            registry = DOCKER_HUB
            path = image
        host = _REGISTRY.fullmatch(registry)
        found = _PATH.fullmatch(path)
        if host is None or found is None or int(host["port"] or 0) > 65535:
            raise RuntimeDriverError(f"{image!r} is not a valid image name", reason="InvalidImageName")
        repository, tag, digest = found.groups("")
        if canonical(registry) == DOCKER_HUB and "/" not in repository:
            repository = f"library/{repository}"
        return cls(canonical(registry), repository, tag or ("" if digest else "latest"), digest)

    def with_digest(self, digest: str) -> str:
        """Return `REGISTRY/REPOSITORY@DIGEST`, the name that any client can pull."""
        return f"{self.registry}/{self.repository}@{digest}"

    @property
    def version(self) -> str:
        """What selects the manifest. A digest takes precedence over a tag."""
        return self.digest or self.tag
