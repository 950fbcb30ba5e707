"""The conformance suite for image providers. Subclass `ImageProviderConformance`, and provide two fixtures.

`provider` is the driver, and `image_request` is an `ImageRequest` for an image that it has and the runtime lacks.
"""

import asyncio
from dataclasses import replace

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.pulls import ImageProvider, ImageRequest


class ImageProviderConformance:
    """The tests that every image provider must pass."""

    async def test_the_runtime_has_the_image_under_the_returned_name(
        self, provider: ImageProvider, image_request: ImageRequest
    ) -> None:
        """Concurrent and repeated calls return the same name, which is within the provider's registry."""
        names = await asyncio.gather(provider.provide(image_request), provider.provide(image_request))
        (name,) = {*names, await provider.provide(image_request)}
        assert name.startswith(f"{provider.registry}/")
        assert await image_request.runtime.image_status(name) is not None

    async def test_a_removed_image_is_provided_again(
        self, provider: ImageProvider, image_request: ImageRequest
    ) -> None:
        """Garbage collection removes images without notice."""
        await image_request.runtime.remove_image(await provider.provide(image_request))
        assert await image_request.runtime.image_status(await provider.provide(image_request)) is not None

    async def test_an_unknown_image_is_a_driver_error(
        self, provider: ImageProvider, image_request: ImageRequest
    ) -> None:
        """The agent shows its message, and tries again."""
        unknown = f"{provider.registry}/{image_request.namespace}/unknown:1"
        with pytest.raises(RuntimeDriverError):
            await provider.provide(replace(image_request, image=unknown))
