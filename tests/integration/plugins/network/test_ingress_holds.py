"""Requests that wait in nginx while their Service's pods are replaced."""

import json
from contextlib import closing
from dataclasses import replace

import pytest

from tests.support.ingresses import cluster, route, service
from tests.support.nginx import backends, serve
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.nginx, pytest.mark.nginx_lua]


def test_a_request_waits_for_the_new_pod_until_the_hold_ends(tmp_path):
    web = service()
    web["metadata"]["annotations"] = {"windlass.dev/wait-seconds": "60"}
    state = cluster(route("a.test"), services=[web])
    with backends("old", "new") as addresses, serve(tmp_path, {"web": [addresses["old"]]}) as served:
        served.apply(replace(state, held_until={"shop/web": 2**40}))
        with closing(served.connect("http://a.test/")) as connection:
            connection.request("GET", "/")
            assert served.get("http://other.test/") == 404
            served.endpoints["web"] = [addresses["new"]]
            served.apply(state)
            assert json.loads(connection.getresponse().read())["name"] == "new"
        served.endpoints["web"] = []
        served.apply(replace(state, held_until={"shop/web": 1}))
        wait_until(lambda: served.get("http://a.test/") == 503)
