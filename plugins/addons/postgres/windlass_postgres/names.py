"""The names that users and other programs see."""

from dataclasses import dataclass
from typing import Self

from windlass import ObjView, Resource

PLUGIN = "windlass-postgres"
GROUP = "postgres.windlass.dev"
DATABASES = Resource(GROUP, "v1", "postgreses")
SCOPE_LABEL = f"{GROUP}/scope"
"""On every object of a database, its `Names.scope`."""
ROLE_LABEL = f"{GROUP}/role"
"""Patroni sets it on a pod: `primary` or `replica`."""
TEMPLATE_DIGEST = f"{GROUP}/template"
SETTINGS_DIGEST = f"{GROUP}/settings"
"""Annotations of a pod: what it was created from."""
ARCHIVE_REPORT = f"{GROUP}/archive"
"""An annotation of a pod, which `pod/archive.py` writes."""
LAST_SPEC = f"{GROUP}/spec"
"""An annotation of the instances' Secret, which outlasts the database. `postgres create` continues with it."""
MAJOR_VERSION = 17
"""The version in image/Dockerfile."""
IMAGE = f"{PLUGIN}:{MAJOR_VERSION}"
CONTAINER = "postgres"
APPLICATION = "app"
"""The application's role, and its database."""
PORT = 5432
MAX_INSTANCES = 9
SCRIPTS = "/etc/windlass/scripts"


@dataclass(frozen=True, slots=True)
class Names:
    """The names of a database's objects."""

    name: str
    namespace: str

    @classmethod
    def of(cls, database: ObjView) -> Self:
        """Return the names for a Postgres object."""
        return cls(database["metadata"]["name"], database["metadata"]["namespace"])

    @property
    def scope(self) -> str:
        """Patroni's name of the database. The Service, the application's Secret and the StatefulSet have it too."""
        return f"{self.name}-postgres"

    @property
    def server_secret(self) -> str:
        """The Secret that only the instances read."""
        return f"{self.scope}-server"

    @property
    def records(self) -> list[str]:
        """The Endpoints in which Patroni keeps its state. The first has the lease, and is the Service's."""
        return [self.scope, f"{self.scope}-config", f"{self.scope}-sync", f"{self.scope}-failover"]

    @property
    def labels(self) -> dict[str, str]:
        """The labels of all objects."""
        return {SCOPE_LABEL: self.scope}

    @property
    def selector(self) -> str:
        """The label selector of all objects."""
        return f"{SCOPE_LABEL}={self.scope}"

    @property
    def host(self) -> str:
        """The Service's name in cluster DNS."""
        return f"{self.scope}.{self.namespace}.svc"

    def pod(self, ordinal: int) -> str:
        """Return the name of an instance's pod."""
        return f"{self.scope}-{ordinal}"

    def claim(self, ordinal: int) -> str:
        """Return the name of an instance's claim."""
        return f"data-{self.pod(ordinal)}"

    def is_claim(self, name: str) -> bool:
        """Return whether a claim is an instance's. A copy of one may have its labels too."""
        return name.removeprefix(f"data-{self.scope}-").isdecimal()


def database_of(obj: ObjView) -> str:
    """Return the name of the database whose label an object has."""
    scope: str = obj["metadata"]["labels"][SCOPE_LABEL]
    return scope.removesuffix("-postgres")


def ordinal_of(name: str) -> int:
    """Return the number of the instance that a pod or a claim belongs to."""
    return int(name.rpartition("-")[2])
