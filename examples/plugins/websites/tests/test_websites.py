"""Tests the plan alone, then the whole plugin in an in-process cluster."""

from pathlib import Path

import pytest
import windlass_websites.plugin
from windlass_websites import kind, objects
from windlass_websites.plan import plan

from windlass import InvalidError
from windlass.typed import generate_types

WEBSITE = {
    "apiVersion": "example.org/v1",
    "kind": "Website",
    "metadata": {"name": "blog"},
    "spec": {"host": "blog.example.org", "image": "blog:1", "replicas": 2},
}


def test_the_types_match_the_schema():
    assert Path(objects.__file__).read_text() == generate_types(kind.WEBSITES)


def test_a_website_needs_three_objects():
    website = {**WEBSITE, "spec": {**WEBSITE["spec"], "port": 8080}}
    needed = dict(plan(website))
    assert list(needed) == ["deployments", "services", "ingresses"]
    assert needed["services"]["spec"]["ports"] == [{"port": 80, "targetPort": 8080}]


@pytest.mark.windlass(plugins=(windlass_websites.plugin,))
def test_a_website_is_published_updated_and_deleted(windlass_cluster):
    windlass_cluster.apply(WEBSITE)
    windlass_cluster.wait_for("deployments", "blog", lambda it: it["status"]["readyReplicas"] == 2)
    site = windlass_cluster.wait_for("websites", "blog", lambda it: it["status"]["url"])
    assert (site["spec"]["port"], site["status"]["url"]) == (80, "http://blog.example.org/")
    windlass_cluster.apply({**WEBSITE, "spec": {**WEBSITE["spec"], "replicas": 1}})
    windlass_cluster.wait_for("deployments", "blog", lambda it: it["status"]["replicas"] == 1)
    first = windlass_cluster.get("services", "blog")["metadata"]["uid"]
    windlass_cluster.delete("services", "blog")
    windlass_cluster.wait_for("services", "blog", lambda it: it["metadata"]["uid"] != first)
    windlass_cluster.delete("websites", "blog")
    windlass_cluster.wait_for("deployments", "blog", lambda it: not it)


@pytest.mark.windlass(plugins=(windlass_websites.plugin,), nodes=0)
def test_an_invalid_host_is_rejected(windlass_cluster):
    with pytest.raises(InvalidError, match="must be a fully qualified domain name"):
        windlass_cluster.apply({**WEBSITE, "spec": {"host": "blog", "image": "blog:1"}})
