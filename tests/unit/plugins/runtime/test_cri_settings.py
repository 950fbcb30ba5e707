"""The CRI driver's configuration, checks and translations."""

import hashlib
import json
import os
import subprocess
import tomllib
from pathlib import Path

import pytest

from tests.support.privileges import simulate_root
from windlass import ConfigError, PrerequisitesContext, RuntimeDriverError
from windlass.plugin.interfaces.prerequisites import Level
from windlass.plugin.interfaces.runtime import ContainerConfig, SandboxConfig
from windlass_oci.registries.settings import RegistrySettings
from windlass_runtime.cri import cni, containerd, messages, prerequisites, translate
from windlass_runtime.cri.driver import build
from windlass_runtime.cri.plugin import CriSchema
from windlass_runtime.cri.streams import exit_code

NODE = {"state_dir": "/data", "run_dir": "/run/node", "thorough": False, "simulated": False}


def cri_section(daemon):
    return tomllib.loads(daemon.files[Path("/run/node/containerd.toml")])["plugins"]["io.containerd.grpc.v1.cri"]


@pytest.mark.parametrize(("lowest", "is_restricted"), [(-1000, False), (0, True)])
def test_oom_scores_are_restricted_where_they_cannot_be_lowered(lowest, is_restricted, monkeypatch):
    monkeypatch.setattr(containerd, "lowest_oom_score_adj", lambda: lowest)
    assert (
        cri_section(prerequisites.of_containerd(PrerequisitesContext.of(NODE)).daemon)["restrict_oom_score_adj"]
        is is_restricted
    )


@pytest.mark.parametrize(
    ("printed", "setting"),
    [
        ("1.6.20~ds1 1.6.20~ds1-1+deb12u3", {"bin_dir": "/data/cni/bin"}),
        ("v2.0.5", {"bin_dir": "/data/cni/bin"}),
        ("v2.1.0", {"bin_dirs": ["/data/cni/bin"]}),
        ("v2.10.1-rc.1", {"bin_dirs": ["/data/cni/bin"]}),
        ("unknown", {"bin_dir": "/data/cni/bin"}),
    ],
)
def test_the_cni_directory_is_named_as_the_version_expects(printed, setting, tmp_path, monkeypatch):
    (tmp_path / "containerd").write_text(f"#!/bin/sh\necho containerd github.com/containerd/containerd/v2 {printed}\n")
    (tmp_path / "containerd").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert cri_section(prerequisites.of_containerd(PrerequisitesContext.of(NODE)).daemon)["cni"] == setting | {
        "conf_dir": "/data/cni/net.d"
    }


async def test_a_runtime_without_a_pod_network_is_not_ready(tmp_path, monkeypatch):
    conditions = [{"type": "RuntimeReady", "status": True}, {"type": "NetworkReady", "message": "cni not initialized"}]

    async def call(_client, _method):
        return messages.StatusResponse.pb()(status={"conditions": conditions})

    monkeypatch.setattr("windlass_runtime.cri.client.CriClient.call", call)
    status = await build({"state_dir": str(tmp_path), "endpoint": "unix:///missing"}, is_own_daemon=False).status()
    assert (status.ready, status.message) == (False, "NetworkPluginNotReady: cni not initialized")


def test_handlers_are_programs_or_shims_and_stay_text():
    handlers = {"odd": '/opt/"x"\n[y]', "wasm": "io.containerd.wasmtime.v1"}
    runtimes = cri_section(prerequisites.of_containerd(PrerequisitesContext.of({**NODE, "handlers": handlers})).daemon)[
        "containerd"
    ]["runtimes"]
    assert runtimes["odd"]["options"] == {"BinaryName": handlers["odd"], "Root": "/run/node/handlers/odd"}
    assert runtimes["wasm"]["runtime_type"] == handlers["wasm"]
    assert containerd.program_of(handlers["wasm"]) == "containerd-shim-wasmtime-v1"


def test_the_proxy_is_only_in_the_daemons_environment():
    daemon = prerequisites.of_containerd(
        PrerequisitesContext.of({**NODE, "image_registries": {"proxy": "http://ann:secret@proxy.test"}})
    ).daemon
    assert daemon.environment["HTTPS_PROXY"] == "http://ann:secret@proxy.test"
    assert "secret" not in f"{daemon.command}{daemon.files}"


def test_a_removed_registry_setting_is_removed_from_containerd(tmp_path):
    containerd.write_registries(tmp_path / "socket", RegistrySettings(plain_http=["old.test"]))
    containerd.write_registries(
        tmp_path / "socket", RegistrySettings(mirrors={"docker.io": ["https://b.test", "http://a.test"]})
    )
    (file,) = tmp_path.glob("certs.d/*/hosts.toml")
    hosts = tomllib.loads(file.read_text())
    assert (file.parent.name, hosts["server"]) == ("docker.io", "https://registry-1.docker.io/v2")
    assert list(hosts["host"]) == ["https://b.test/v2", "http://a.test/v2"]


@pytest.mark.parametrize(
    "section",
    [{"endpoint": "tcp://host:1"}, {"endpoint": "unix://relative"}, {"handlers": {"../x": "y"}}, {"cni_conf_dir": "x"}],
)
def test_invalid_settings_are_rejected(section):
    assert CriSchema().validate(section).keys() == section.keys()


@pytest.mark.parametrize(
    ("config", "problem"),
    [
        ({}, "needs the path of a CRI socket"),
        ({"endpoint": "unix:///missing", "simulated": True}, "cannot share"),
        ({"endpoint": "unix:///missing"}, "no connection to the runtime at unix:///missing"),
    ],
)
def test_a_socket_that_cannot_work_stops_up(config, problem, monkeypatch):
    monkeypatch.delenv(prerequisites.VARIABLE, raising=False)
    simulate_root(monkeypatch)
    (finding,) = prerequisites.of_socket(PrerequisitesContext.of(NODE | config)).check()
    assert finding.level is Level.FAILED
    assert problem in finding.detail


def test_missing_programs_are_named(monkeypatch):
    monkeypatch.setattr(prerequisites, "find_tool", lambda name: name.startswith("c"))
    (finding,) = prerequisites.of_containerd(PrerequisitesContext.of(NODE)).check()
    assert (finding.level, finding.detail) == (Level.FAILED, "--runtime containerd needs runc")


def test_no_socket_of_the_machine_is_used_by_default(monkeypatch):
    monkeypatch.delenv(prerequisites.VARIABLE, raising=False)
    with pytest.raises(ConfigError, match="--runtime-endpoint"):
        build({"state_dir": "/data"}, is_own_daemon=True)


def test_the_cni_plugin_reports_an_address_for_eth0():
    environment = {"CNI_COMMAND": "ADD", "CNI_IFNAME": "eth0", "CNI_ARGS": "K8S_POD_UID=1;K8S_POD_NAME=web"}
    result = json.loads(subprocess.check_output(["/bin/sh", "-c", cni.PLUGIN], env=environment))
    assert (result["interfaces"][0]["name"], result["ips"][0]["address"]) == ("eth0", f"{cni.PLACEHOLDER_IP}/8")


def test_a_pods_annotations_reach_neither_its_containers_nor_the_record():
    annotations = {"cdi.k8s.io/gpu": "vendor.test/gpu=all", translate.RECORD: '{"host_pid": true}'}
    fields = translate.sandbox_fields(SandboxConfig("web", "default", "1", annotations=annotations), "node")
    listed = messages.PodSandbox.pb()(metadata=fields["metadata"], annotations=fields["annotations"])
    sandbox = translate.sandbox_config(listed)
    assert not sandbox.host_pid
    container = translate.container_fields(ContainerConfig("main", 0, "app", annotations=annotations), sandbox, "node")
    assert list(container["annotations"]) == [translate.RECORD]


def test_a_runtimes_own_network_gives_the_sandbox_its_addresses():
    def ips(**network):
        status = messages.PodSandboxStatus.pb()(network=network)
        return translate.sandbox_status(messages.PodSandbox.pb()(), status, {}).ips

    assert ips(ip="10.88.0.2", additional_ips=[{"ip": "fd00::2"}]) == ("10.88.0.2", "fd00::2")
    assert ips(ip=cni.PLACEHOLDER_IP) == ()


def test_a_stream_without_a_status_is_no_success():
    with pytest.raises(RuntimeDriverError, match="lost"):
        exit_code(b"")


def test_the_daemon_inherits_no_ignored_signal(capfd):
    *launcher, program, _config = prerequisites.of_containerd(PrerequisitesContext.of(NODE)).daemon.command
    assert program == "containerd"
    os.waitpid(os.posix_spawn(launcher[0], [*launcher, "grep", "SigIgn", "/proc/self/status"], os.environ), 0)
    assert capfd.readouterr().out.split() == ["SigIgn:", "0" * 16]


@pytest.mark.parametrize("is_set", [False, True])
@pytest.mark.parametrize(
    ("setting", "field"),
    [("no_new_privileges", "no_new_privs"), ("readonly_rootfs", "readonly_rootfs"), ("privileged", "privileged")],
)
def test_a_security_setting_reaches_the_runtime(setting, field, is_set):
    config = ContainerConfig("main", 0, "image", **{setting: is_set})
    fields = translate.container_fields(config, SandboxConfig("web", "default", "uid", 0), "node1")
    sent = messages.ContainerConfig.serialize(messages.ContainerConfig(fields))
    assert getattr(messages.ContainerConfig.deserialize(sent).linux.security_context, field) is is_set


def test_the_cni_script_is_the_one_that_0_4_0_installed():
    """With any other text, `uninstall` would leave that release's `loopback` on the host."""
    digest = hashlib.sha256(cni.PLUGIN.encode()).hexdigest()
    assert digest == "041b1791f2a33a3633e654f016fc3cae4a07bf023226ee5a827be037bbde417a"
