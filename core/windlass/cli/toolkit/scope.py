"""The cluster and the namespace that a command works on."""

from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import cached_property
from typing import TYPE_CHECKING, cast

import orjson

from windlass import Obj, Resource
from windlass.apimachinery.types import ObjectT
from windlass.cli.connection import Connection
from windlass.cli.toolkit.kinds import Kinds
from windlass.cli.toolkit.targets import Target
from windlass.client.messages import path_of

if TYPE_CHECKING:
    from windlass.client import Client

PAGE_SIZE = 500


class Scope:
    """Reads objects with blocking requests. `namespace` is '' for all namespaces."""

    def __init__(self, connection: Connection, namespace: str, timeout_seconds: float = 60.0) -> None:
        self.connection = connection
        self.namespace = namespace
        self._timeout_seconds = timeout_seconds

    @cached_property
    def kinds(self) -> Kinds:
        """The server's kinds."""
        return Kinds(self.read)

    def read(self, path: str, params: Mapping[str, str] | None = None, headers: Mapping[str, str] | None = None) -> Obj:
        """Return the document at a path. Empty parameters are left out. Raises ApiError."""
        return self.connection.get(path, params, headers, timeout_seconds=self._timeout_seconds)

    def pages(self, path: str, params: Mapping[str, str], headers: Mapping[str, str] | None = None) -> Iterator[Obj]:
        """Yield the pages of a list."""
        token = ""
        while True:
            page = self.read(path, {**params, "limit": str(PAGE_SIZE), "continue": token}, headers)
            yield page
            token = page.get("metadata", {}).get("continue", "")
            if not token:
                return

    def get(self, resource: Resource[ObjectT], name: str) -> ObjectT:
        """Return an object. Raises NotFoundError."""
        return cast("ObjectT", self.read(path_of(resource, self.namespace, name)))

    def items(self, resource: Resource[ObjectT], label_selector: str = "", field_selector: str = "") -> list[ObjectT]:
        """Return the selected objects, each with its `apiVersion` and `kind`."""
        params = {"labelSelector": label_selector, "fieldSelector": field_selector}
        found = [
            {"apiVersion": resource.api_version, "kind": page["kind"].removesuffix("List"), **item}
            for page in self.pages(path_of(resource, self.namespace), params)
            for item in page.get("items") or ()
        ]
        return cast("list[ObjectT]", found)

    def patch(
        self, path: str, patch: object, field_manager: str, patch_type: str = "merge-patch", *, dry_run: bool = False
    ) -> None:
        """Patch an object. Raises ApiError."""
        params = {"fieldManager": field_manager} | ({"dryRun": "All"} if dry_run else {})
        headers = {"Content-Type": f"application/{patch_type}+json"}
        self.write("PATCH", path, patch, params=params, headers=headers)

    def write(self, method: str, path: str, body: object, **options: Mapping[str, str]) -> Obj:
        """Send a request with the `params` and `headers` in `options`, and return the response. Raises ApiError."""
        response = self.connection.run_without_loop(lambda client: client.raw(method, path, body=body, **options))
        return dict(orjson.loads(response.body))

    def within(self, namespace: str) -> Scope:
        """Return the scope of another namespace."""
        return Scope(self.connection, namespace, self._timeout_seconds)

    def of(self, target: Target) -> Scope:
        """Return the scope that contains a target."""
        return self.within(target.namespace) if target.namespace else self

    def path(self, target: Target, subresource: str = "") -> str:
        """Return the URL path of a target."""
        return target.kind.path(self.of(target).namespace, target.name, subresource)

    def run[T](self, work: Callable[[Client], Awaitable[T]]) -> T:
        """Run a coroutine function with a client. If tasks of a TaskGroup fail, the first error is raised."""
        with _first_error():
            return self.connection.run(work)

    def run_light[T](self, work: Callable[[Client], Awaitable[T]]) -> T:
        """Like `run`, with the client of `Connection.run_light`, which starts faster."""
        with _first_error():
            return self.connection.run_light(work)


@contextmanager
def _first_error() -> Iterator[None]:
    try:
        yield
    except ExceptionGroup as group:
        error: Exception = group
        while isinstance(error, ExceptionGroup):
            error = error.exceptions[0]
        raise error from None
