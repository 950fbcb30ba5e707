"""The node's image providers.

They decide which pod gets an image, so the node's cache must not be a way around them.
"""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, cast

from windlass import RuntimeDriverError
from windlass.boundary.calls import Errors, PluginCallError
from windlass.plugin.interfaces.pulls import ImageProvider, ImageRequest, ImportedImage, ImportServing
from windlass.plugin.interfaces.runtime import Image, RuntimeDriver
from windlass_hostagent.extensions import ANY_ERROR, Extension

if TYPE_CHECKING:
    from windlass.client import Client

MAX_REMEMBERED = 1000
ERRORS = Errors(
    expected=(RuntimeDriverError,), raised=partial(RuntimeDriverError, reason="ErrImagePull"), shows_text=False
)
"""The message becomes an Event in the pod's namespace."""


class ImageProviders:
    """Calls the providers, and remembers their results for the restarts of containers."""

    def __init__(self, providers: Sequence[Extension[ImageProvider]] = ()) -> None:
        self._providers: dict[str, Extension[ImageProvider]] = {}
        for provider in providers:
            registry = _registry_of(provider)
            if not registry:
                continue
            if earlier := self._providers.get(registry):
                earlier.calls.failure("registry", f"{earlier.name} is not used: {provider.title} also has {registry}")
            self._providers[registry] = provider
        self._names: dict[tuple[str, str], str] = {}
        serving = (provider for provider in self._providers.values() if isinstance(provider.driver, ImportServing))
        self._imports = cast("Extension[ImportServing] | None", next(serving, None))

    @property
    def serves_imports(self) -> bool:
        """Whether a provider has the cluster's copies of imported images."""
        return self._imports is not None

    async def imported_images(self, client: Client, name: str) -> list[ImportedImage]:
        """Return the cluster's imported image of a name, or all for ''. Raises RuntimeDriverError."""
        assert self._imports is not None
        with self._imports.calls.guard("imported_images", ERRORS):
            found = await self._imports.driver.imported_images(client, name)
            return [image for image in found if name in ("", image.name) and not self.handles(image.name)]

    async def load_imported(self, image: ImportedImage, client: Client, runtime: RuntimeDriver) -> None:
        """Import an image that `imported_images` has returned. Raises RuntimeDriverError."""
        assert self._imports is not None
        with self._imports.calls.guard("load_imported", ERRORS):
            await self._imports.driver.load_imported(image, client, runtime)

    def handles(self, image: str) -> bool:
        """Return whether an image's registry has a provider."""
        registry, slash, _ = image.partition("/")
        return bool(slash) and registry in self._providers

    def remembered(self, pod_uid: str, image: str) -> str:
        """Return the name that a pod was last given for an image, or ''."""
        return self._names.get((pod_uid, image), "")

    async def provide(self, pod_uid: str, request: ImageRequest) -> str:
        """Return the runtime's name for an image that `handles` accepts. Raises RuntimeDriverError."""
        provider = self._providers[request.image.partition("/")[0]]
        with provider.calls.guard("provide", ERRORS) as call:
            call.report_if_slow()
            name: object = await provider.driver.provide(request)
            if not isinstance(name, str):
                raise call.fail(f"returned {type(name).__name__}, not the name of an image")
        self._names[pod_uid, request.image] = name
        if len(self._names) > MAX_REMEMBERED:
            del self._names[next(iter(self._names))]
        return name

    def check_not_provided(self, name: str, found: Image) -> None:
        """Raise RuntimeDriverError if a name that no provider handles has led to a provider's image.

        An image may also be there for another reason: under a name of its own, or pulled by `REPOSITORY@DIGEST`.
        """
        provided = [tag for tag in found.repo_tags if self.handles(tag)]
        is_respelled = any(registry in name.lower() for registry in self._providers)
        has_other_origin = "@" in name or len(provided) < len(found.repo_tags)
        is_id = found.id.startswith((name, f"sha256:{name}")) and f"{name}:latest" not in found.repo_tags
        if provided and (is_respelled or is_id or not has_other_origin):
            registry = provided[0].partition("/")[0]
            message = f'access denied: "{name}" is an image of {registry}, which a pod must name in full'
            raise RuntimeDriverError(message, reason="ErrImagePull")


def _registry_of(provider: Extension[ImageProvider]) -> str:
    """Return a provider's registry, or '' after recording why it has none."""
    try:
        with provider.calls.guard("registry", ANY_ERROR):
            registry = getattr(provider.driver, "registry", "")
    except PluginCallError:
        return ""
    if registry and isinstance(registry, str):
        return registry
    provider.calls.failure("registry", f"{provider.name} is not used: set its attribute `registry`")
    return ""
