"""The names of images that were pushed to the cluster. Pure."""

import hashlib
import re
from dataclasses import dataclass
from typing import Self

from windlass import Resource

REGISTRY = "windlass.internal"
"""No server has this name: the host agent recognizes it. The domain `internal` is never delegated on the internet."""
PUSHED_IMAGES = Resource("images.windlass.dev", "v1", "pushedimages")
CONTENT = "content"
"""The subresource that authorizes pushes and pulls."""
ARCHITECTURES = "images.windlass.dev/architectures"
"""An annotation of a PushedImage, such as `amd64,arm64`. It is absent if the image does not name them."""
ARCHITECTURE_LABEL = "kubernetes.io/arch"
DIGEST = re.compile(r"sha256:[0-9a-f]{64}")
MAX_NAME_LENGTH = 128
_NAMESPACE = r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
_COMPONENT = r"[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*"
REFERENCE = re.compile(
    rf"{re.escape(REGISTRY)}/({_NAMESPACE})/({_COMPONENT}(?:/{_COMPONENT})*)"
    rf"(?::(\w[\w.-]{{0,127}}))?(?:@({DIGEST.pattern}))?",
    re.ASCII,
)


@dataclass(frozen=True, slots=True)
class PushedReference:
    """`windlass.internal/NAMESPACE/NAME[:TAG][@DIGEST]`, which only the pods of that namespace can run."""

    namespace: str
    name: str
    tag: str = ""
    digest: str = ""

    @classmethod
    def parse(cls, text: str, *, is_literal: bool = False) -> Self | None:
        """Return a reference with either a tag or a digest, or None if the text is invalid or for another registry.

        The tag `sha256-HEX` stands for that digest, unless `is_literal`: in the protocol, it lists its referrers.
        """
        found = REFERENCE.fullmatch(text)
        if found is None or len(found[2]) > MAX_NAME_LENGTH:
            return None
        namespace, name, tag, digest = found.groups("")
        if not digest and not is_literal and DIGEST.fullmatch(tag.replace("-", ":")):
            digest = tag.replace("-", ":")
        if digest:
            return cls(namespace, name, digest=digest)
        return cls(namespace, name, tag or "latest")

    def __str__(self) -> str:
        tag = f":{self.tag}" if self.tag else ""
        digest = f"@{self.digest}" if self.digest else ""
        return f"{REGISTRY}/{self.namespace}/{self.name}{tag}{digest}"

    @property
    def version(self) -> str:
        """What selects the manifest. A digest takes precedence over a tag."""
        return self.digest or self.tag

    def pinned(self, digest: str) -> PushedReference:
        """Return the reference to a digest in the same repository."""
        return PushedReference(self.namespace, self.name, digest=digest)

    @property
    def local_name(self) -> str:
        """The name of a digest in a node's runtime. An imported image can have only tags."""
        return str(PushedReference(self.namespace, self.name, self.digest.replace(":", "-")))

    @property
    def record_name(self) -> str:
        """The name of the PushedImage for this tag or digest."""
        readable = re.sub(r"[^a-z0-9]+", "-", self.name)
        unique = hashlib.sha256(f"{self.name}:{self.version}".encode()).hexdigest()
        return f"{readable}-{unique[:20]}"
