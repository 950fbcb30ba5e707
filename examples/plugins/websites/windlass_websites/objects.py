"""Generated from the schemas by `python -m windlass.typed`. Do not edit."""

# fmt: off
from typing import NotRequired, TypedDict

from windlass.typed import NamespacedObjectMeta, ReadOnly


class WebsiteSpec(TypedDict):
    """The desired state of a Website."""

    host: ReadOnly[str]
    """Domain name of the site."""
    image: ReadOnly[str]
    """Container image of the web server."""
    port: ReadOnly[int]
    """Port that the server listens on."""
    replicas: ReadOnly[int]
    """Number of web server pods."""


class WebsiteStatus(TypedDict):
    """The observed state of a Website."""

    url: ReadOnly[NotRequired[str]]
    """URL of the site."""


class Website(TypedDict):
    """A website and the objects that serve it."""

    apiVersion: ReadOnly[NotRequired[str]]
    kind: ReadOnly[NotRequired[str]]
    metadata: ReadOnly[NamespacedObjectMeta]
    spec: ReadOnly[WebsiteSpec]
    """Desired state of the site."""
    status: ReadOnly[NotRequired[WebsiteStatus]]
    """Observed state of the site."""
