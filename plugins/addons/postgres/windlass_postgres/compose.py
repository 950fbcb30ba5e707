"""The keys `x-windlass.postgres` and `x-windlass.database` of Compose files. Pure."""

from windlass import ConfigError, Obj
from windlass.plugin.interfaces.compose_keys import Additions, ComposeKey, KeyUse
from windlass_postgres.manifests import USER_ID, default_image
from windlass_postgres.names import DATABASES, Names


def declare_databases(use: KeyUse) -> Additions:
    """Return the Postgres objects. The API server checks their specs."""
    if not isinstance(use.value, dict):
        raise ConfigError("it must be a mapping from names to databases")
    return Additions(objects=[_database(name, spec or {}) for name, spec in use.value.items()])


def _database(name: str, spec: object) -> Obj:
    if not isinstance(spec, dict):
        raise ConfigError(f"{name} must be a mapping, such as {{instances: 3, size: 10Gi}}")
    if str(spec.get("instances")).isdecimal():
        spec = spec | {"instances": int(spec["instances"])}
    return {"apiVersion": DATABASES.api_version, "kind": "Postgres", "metadata": {"name": name}, "spec": spec}


def use_database(use: KeyUse) -> Additions:
    """Give a service the variables of a database. It waits, because a migration would fail before that has started."""
    declared = use.settings.get("postgres")
    if not (isinstance(use.value, str) and isinstance(declared, dict) and use.value in declared):
        raise ConfigError(f"the project has no database {use.value}; declare it in `x-windlass.postgres`")
    spec = declared[use.value]
    image = spec.get("image") if isinstance(spec, dict) else None
    names = Names(use.value, use.namespace)
    variables = {"secretRef": {"name": names.scope}}
    security = {"runAsUser": USER_ID, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    waiting = {
        "name": "database-wait",
        "image": image or default_image(use.namespace),
        "command": ["sh", "-c", "until pg_isready; do sleep 1; done"],
        "envFrom": [variables],
        "securityContext": security,
    }
    instances = {"podSelector": {"matchLabels": names.labels}}
    return Additions(env_from=[variables], init_containers=[waiting], peers=[instances])


KEYS = (ComposeKey("postgres", declare_databases), ComposeKey("database", use_database, of_service=True))
