"""Workloads restart when settings that they read only at their start change."""

import asyncio
import json

import pytest

from tests.unit.plugins.apiserver.releases.conftest import reads, secret, server, settings
from windlass_api.manifests.settings import RESTART

KEY = {"env": [{"name": "MODE", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "MODE"}}}]}
OTHER_KEY = {"env": [{"name": "OTHER", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "OTHER"}}}]}
VOLUMES = {"volumes": [{"name": "files", "configMap": {"name": "settings"}}]}
MOUNT = {"name": "files", "mountPath": "/etc/shop"}
INIT = {"initContainers": [{"name": "render", "image": "shop:1", "volumeMounts": [MOUNT]}]}
READERS = {
    "all": (True, reads()),
    "key": (True, KEY),
    "other-key": (False, OTHER_KEY),
    "other-map": (False, reads("other")),
    "directory": (False, {"pod": VOLUMES, "volumeMounts": [MOUNT]}),
    "asks": (True, {"pod": VOLUMES, "volumeMounts": [MOUNT], "annotations": {RESTART: "true"}}),
    "file": (True, {"pod": VOLUMES, "volumeMounts": [MOUNT | {"subPath": "MODE"}]}),
    "other-file": (False, {"pod": VOLUMES, "volumeMounts": [MOUNT | {"subPath": "OTHER"}]}),
    "init": (True, {"pod": VOLUMES | INIT}),
    "declines": (False, reads() | {"annotations": {RESTART: "false"}}),
    "stateful": (True, reads() | {"kind": "StatefulSet"}),
}


def test_only_workloads_that_have_read_a_changed_key_restart(shop):
    servers = [server(1, name, **options) for name, (_, options) in READERS.items()]
    shop.release(*servers, settings("a", OTHER="x"))
    changed = shop.release(*servers, settings("b", OTHER="x"))
    assert {name for name in READERS if changed[name] == "configured"} == {name for name in READERS if READERS[name][0]}
    assert set(shop.release(*servers, settings("b", OTHER="x")).values()) == {"unchanged"}


def test_each_change_of_a_secret_restarts_and_the_template_does_not_reveal_it(shop):
    web = server(1, **reads("password", "secretRef"))
    revisions = []
    for value in ("a", "b", "a"):
        shop.release(web, secret(value))
        revisions.append(shop.template()["metadata"].get("annotations"))
    assert revisions == [None, {"windlass.dev/settings-revision": "1"}, {"windlass.dev/settings-revision": "2"}]


def test_the_first_apply_without_a_history_restarts_nothing(shop):
    shop.release(server(1, **reads()), settings("a"))
    shop.user.cluster.delete("releases", "shop.1", shop.user.namespace)
    assert set(shop.release(server(1, **reads()), settings("a")).values()) == {"unchanged"}
    assert shop.phases() == ["Applied"]


def test_pods_get_a_value_that_was_set_by_hand_first(shop):
    shop.release(server(1, **reads()), settings("a"))
    shop.user.cluster.patch("configmaps", "settings", {"data": {"MODE": "b"}}, shop.user.namespace)
    assert shop.release(server(1, **reads()), settings("b")) == {"web": "configured", "settings": "unchanged"}


@pytest.mark.parametrize("is_stuck", [False, True])
def test_a_new_template_needs_no_annotation_unless_older_pods_may_have_it(shop, is_stuck):
    shop.release(server(1, **reads()), settings("a"))
    shop.release(server(2, is_broken=is_stuck, **reads()), settings("a"))
    shop.user(f"rollout status deployment/web --timeout {'0.1s' if is_stuck else '30s'}")
    shop.release(server(1, **reads()), settings("b"))
    assert ("annotations" in shop.template()["metadata"]) == is_stuck


def test_diff_announces_the_restart(shop, tmp_path):
    path = tmp_path / "app.json"
    path.write_text(json.dumps([server(1, **reads()), settings("a")]))
    shop.user.ok("apply -f", path)
    path.write_text(json.dumps([server(1, **reads()), settings("b")]))
    assert "deployment.apps/web: its pods restart to read configmap/settings" in shop.user("diff -f", path).out
    assert "web configured: its pods restart to read configmap/settings" in shop.user.ok("apply -f", path)


def test_pruning_keeps_the_settings_of_serving_pods_and_of_the_previous_release(shop):
    def release(name, **options):
        return shop.release(server(1, **reads(name), **options), settings("a", name), prune=True)

    release("one")
    shop.user.ok("rollout status deployment/web")
    assert release("two", is_broken=True)["one"] == "kept"
    assert release("three", is_broken=True)["one"] == "kept"
    release("four")
    shop.user.ok("rollout status deployment/web")
    while len(shop.names("pods")) > 1:
        shop.user.cluster.run(lambda _client: asyncio.sleep(0.02))
    release("four")
    assert shop.names("configmaps") == {"three", "four"}
