"""The kopf operator of docs/extend/testing.md, for `testing.py` to time."""

import kopf
from kopf.testing import KopfRunner


@kopf.on.create("configmaps", labels={"site": kopf.PRESENT})
def paint(patch, **_):
    patch["data"] = {"colour": "red"}


def test_the_operator_paints(windlass_cluster):
    with KopfRunner(["run", "--standalone", "--namespace=default", __file__]):
        windlass_cluster.apply("{apiVersion: v1, kind: ConfigMap, metadata: {name: blog, labels: {site: new}}}")
        windlass_cluster.wait_for("configmaps", "blog", lambda it: it.get("data") == {"colour": "red"})
