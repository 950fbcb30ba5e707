"""`x-windlass.postgres` and `x-windlass.database`."""

import pytest

from tests.support.compose import model_of
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.inputs import Facts
from windlass_postgres.compose import KEYS
from windlass_postgres.manifests import default_image

PROJECT = """
x-windlass: {postgres: {db: %s}}
services:
  web: {image: a, networks: [inner], environment: {PGAPPNAME: web}, x-windlass: {database: %s}}
networks: {inner: {internal: true}}
"""


def translated(directory, spec, name="db", keys=KEYS):
    translation = translate(model_of(PROJECT % (spec, name), directory), facts=Facts(plugin_keys=keys))
    return {one["kind"]: one for one in translation.manifests}


def test_a_service_gets_its_database_and_may_reach_it(tmp_path):
    found = translated(tmp_path, '{instances: "1", size: 2Gi}')
    assert found["Postgres"]["spec"] == {"instances": 1, "size": "2Gi"}
    (container,) = found["Deployment"]["spec"]["template"]["spec"]["containers"]
    database, _own = container["envFrom"]
    assert database == {"secretRef": {"name": "db-postgres"}}
    (waiting,) = found["Deployment"]["spec"]["template"]["spec"]["initContainers"]
    assert waiting["image"] == default_image(found["Postgres"]["metadata"]["namespace"])
    instances = {"podSelector": {"matchLabels": {"postgres.windlass.dev/scope": "db-postgres"}}}
    assert instances in found["NetworkPolicy"]["spec"]["egress"][0]["to"]


@pytest.mark.parametrize(
    ("spec", "name", "message"),
    [
        ("3", "db", "must be a mapping"),
        ("{}", "bd", "services.web.x-windlass.database: .* no database bd"),
        ("{}", "[db]", "no database"),
    ],
)
def test_a_mistake_is_named(tmp_path, spec, name, message):
    with pytest.raises(TranslationError, match=message):
        translated(tmp_path, spec, name)


def test_without_the_extension_its_keys_are_rejected(tmp_path):
    with pytest.raises(TranslationError, match=r"x-windlass.postgres: .* install its plugin"):
        translated(tmp_path, "{}", keys=())
