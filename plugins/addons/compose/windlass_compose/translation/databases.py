"""The databases in `x-windlass.postgres`, which the extension `windlass-postgres` runs."""

from windlass import Obj
from windlass_compose.names import object_name
from windlass_compose.translation.drafts import Draft, Project

API_VERSION = "postgres.windlass.dev/v1"
"""That of the extension's kind."""
SCOPE_LABEL = "postgres.windlass.dev/scope"
DEFAULT_IMAGE = "windlass-postgres:17"
WAIT = "until pg_isready; do sleep 1; done"
KEY = "x-windlass.postgres"


def databases_of(model: Obj) -> Obj:
    """Return each database's `spec` by name."""
    settings = model.get("x-windlass")
    found = settings.get("postgres") if isinstance(settings, dict) else None
    return found if isinstance(found, dict) else {}


def database_manifests(project: Project) -> list[Obj]:
    """Return the Postgres objects. The API server checks their specs."""
    manifests = []
    for name, settings in databases_of(project.model).items():
        spec = settings or {}
        if not isinstance(spec, dict):
            project.reject(f"{KEY}.{name}", "it must be a mapping, such as {instances: 3, size: 10Gi}")
            continue
        if str(spec.get("instances")).isdecimal():  # an interpolated number is a string
            spec = spec | {"instances": int(spec["instances"])}
        manifests.append(project.manifest(API_VERSION, "Postgres", name, key=f"{KEY}.{name}", spec=spec))
    return manifests


def add_database(draft: Draft) -> None:
    """Let a service wait for its database, and give it the variables. Its own `environment` takes precedence."""
    name = draft.section("x-windlass").get("database")
    if not name:
        return
    if name not in databases_of(draft.project.model):
        draft.reject("x-windlass.database", f"the project has no database {name}; declare it in `{KEY}`")
    variables = {"secretRef": {"name": f"{name}-postgres"}}
    draft.container["envFrom"] = [variables, *draft.container.get("envFrom", ())]
    spec = databases_of(draft.project.model).get(name)
    image = spec.get("image") if isinstance(spec, dict) else None
    # A migration would fail before a new database has started.
    waiting = {
        "name": object_name(f"{draft.name}-database-wait"),
        "image": image or f"windlass.internal/{draft.project.namespace}/{DEFAULT_IMAGE}",
        "command": ["sh", "-c", WAIT],
        "envFrom": [variables],
        "securityContext": {"runAsUser": 999, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    draft.pod.setdefault("initContainers", []).append(waiting)


def database_peers(draft: Draft) -> list[Obj]:
    """Return the peers of a NetworkPolicy that select the instances of a service's database."""
    name = draft.section("x-windlass").get("database")
    return [{"podSelector": {"matchLabels": {SCOPE_LABEL: f"{name}-postgres"}}}] if name else []
