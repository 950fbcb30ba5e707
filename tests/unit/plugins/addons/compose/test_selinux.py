"""SELinux options, from the file to what the host agent reads."""

import pytest

from tests.support.compose import of_kind, translated
from windlass_hostagent.pods.config.docker_defaults import has_docker_defaults
from windlass_hostagent.pods.config.security import container_security
from windlass_hostagent.pods.volumes.selinux import requested_modes


def pod_of(translation):
    return of_kind(translation, "Deployment")["web"]["spec"]["template"]


def test_only_the_marked_paths_are_relabelled_also_in_a_shared_pod():
    long_form = {"type": "bind", "source": "/srv/d", "target": "/d", "bind": {"selinux": "Z"}}
    web = {"image": "a", "volumes": ["/srv/a:/a", "/srv/b:/b:ro,z"]}
    guest = {"image": "a", "network_mode": "service:web", "volumes": [long_form, "/srv/b:/b:Z"]}
    translation = translated({"services": {"web": web, "guest": guest}})
    pod = pod_of(translation)
    modes = requested_modes(pod)
    volumes = [volume for volume in pod["spec"]["volumes"] if "hostPath" in volume]
    by_path = {volume["hostPath"]["path"]: modes.get(volume["name"]) for volume in volumes}
    assert by_path == {"/srv/a": None, "/srv/b": "shared", "/srv/d": "private"}
    assert not any("selinux" in warning for warning in translation.warnings)


def test_a_named_volume_is_shared_without_an_annotation():
    web = {"image": "a", "volumes": ["one:/a:z", "two:/b:Z"]}
    pod = pod_of(translated({"services": {"web": web}, "volumes": {"one": {}, "two": {}}}))
    assert has_docker_defaults(pod)
    assert requested_modes(pod) == {"volume-2": "private"}


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        (["label=disable"], {"type": "spc_t"}),
        (["label:level:s0:c1,c2", "label=type:my_t"], {"level": "s0:c1,c2", "type": "my_t"}),
        (["label=filetype:my_t"], {}),
    ],
)
def test_a_label_is_passed_on_or_warned_of(options, expected):
    translation = translated({"services": {"web": {"image": "a", "security_opt": options}}})
    pod = pod_of(translation)
    assert container_security(pod, pod["spec"]["containers"][0]).selinux_options == expected
    assert any("security_opt" in warning for warning in translation.warnings) == (not expected)
