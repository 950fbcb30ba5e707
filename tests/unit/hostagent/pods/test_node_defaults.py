"""What a node's kernel changes in its containers' configurations."""

from dataclasses import replace

import pytest

from tests.support.agent import make_pod
from windlass.apimachinery.names import COMPOSE_PROJECT_LABEL
from windlass.apis.resources import PODS
from windlass_hostagent import main
from windlass_hostagent.pods.steps.sandbox import sandbox_config


async def created_config(node, pod, **options):
    node.context.options = replace(node.context.options, **options)
    created = []
    create = node.runtime.create_container
    node.runtime.create_container = lambda sandbox_id, config: created.append(config) or create(sandbox_id, config)
    node.api.put(PODS, pod)
    await node.start()
    await node.advance(2)
    return created[0]


@pytest.mark.parametrize(
    ("controllers", "is_single", "expected"),
    [("cpu memory", False, True), ("cpu memory", True, False), ("cpu", False, False), (None, False, False)],
)
def test_whole_containers_are_killed_on_cgroup_v2_by_default(monkeypatch, tmp_path, controllers, is_single, expected):
    monkeypatch.setattr(main, "CGROUPS", tmp_path)
    if controllers:
        (tmp_path / "cgroup.controllers").write_text(controllers)
    config = main.AgentConfig(kubeconfig=tmp_path, data_dir=tmp_path, single_process_oom_kill=is_single)
    assert main.pod_options(config).oom_group is expected


@pytest.mark.parametrize("is_compose", [False, True])
async def test_a_compose_service_keeps_dockers_defaults(boxes, is_compose):
    pod = make_pod()
    pod["metadata"]["labels"] = {COMPOSE_PROJECT_LABEL: "shop"} if is_compose else {}
    config = await created_config(boxes(), pod, oom_group=True)
    assert config.oom_group is not is_compose
    assert config.allows_readonly_submounts is is_compose


@pytest.mark.parametrize("has_selinux", [False, True])
async def test_options_that_the_runtime_ignores_are_reported_on_a_node_with_selinux(boxes, has_selinux):
    node = boxes()
    pod = make_pod(securityContext={"seLinuxOptions": {"level": "s0:c1", "type": ""}})
    config = await created_config(node, pod, selinux=has_selinux)
    assert config.selinux_options == sandbox_config(pod, 0, "n").selinux_options == {"level": "s0:c1"}
    assert any("SELinuxOptionsIgnored" in event for event in node.recorder.events) is has_selinux
