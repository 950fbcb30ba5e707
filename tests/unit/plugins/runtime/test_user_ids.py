"""No ID that the kernel or a runtime would turn into root's reaches a container, wherever it comes from."""

import io
import tarfile
from contextlib import asynccontextmanager

import pytest

from tests.support.compose import translated
from tests.support.pods import build_pod
from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerConfig, SandboxConfig
from windlass_compose.translation import TranslationError
from windlass_hostagent.pods.config.security import USERS, SecurityError, container_security
from windlass_kinds.core.v1.containers import security_validation
from windlass_runtime.cri.translate import container_fields
from windlass_runtime.docker.users import Users
from windlass_runtime.linux import identity
from windlass_runtime.process.translate import numeric_user

TOO_LARGE = ["2147483648", "4294967295", "4294967296"]
INVALID = [
    *TOO_LARGE,
    "-1",
    "+0",
    "\N{ARABIC-INDIC DIGIT ZERO}",
    "\N{SUPERSCRIPT TWO}",
    pytest.param("9" * 5000, id="long"),
]
RANGE = "0 (to|and) 2147483647"


def secured(image_user="", named="", **context):
    annotations = {USERS: f"c={named}"} if named else {}
    pod = build_pod("p", namespace="d", uid="u", annotations=annotations, spec={"securityContext": context})
    return container_security(pod, {"name": "c"}, image_user)


class Daemon:
    """A Docker daemon with one image."""

    def __init__(self, root):
        self._root = root

    async def request(self, *_):
        return {"Id": "sha256:1"}

    @asynccontextmanager
    async def container(self, _image_id):
        yield "scratch"

    async def stream(self, _path, query):
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w") as tar:
            tar.add(self._root / query["path"].lstrip("/"))
        yield archive.getvalue()


async def on_process(root, user, groups=()):
    record = {"user": user, "supplemental_groups": groups, "strict_groups": False, "first_host_id": 0}
    return numeric_user(record, root, root)["user"]


async def on_docker(root, user, groups=()):
    config = ContainerConfig("c", 0, "app", user=user, supplemental_groups=groups)
    return (await Users(Daemon(root), Daemon(root)).resolve(config)).user


async def on_cri(_root, user, groups=()):
    config = ContainerConfig("c", 0, "app", user=user, supplemental_groups=groups)
    context = container_fields(config, SandboxConfig("p", "default", "u", 0), "node")["linux"]["security_context"]
    return f"{context['run_as_user']['value']}:{context['run_as_group']['value']}"


def image(root, passwd="", group=""):
    (root / "etc").mkdir(exist_ok=True)
    (root / "etc/passwd").write_text(passwd)
    (root / "etc/group").write_text(group)
    return root


def test_the_runtimes_have_the_limit_of_the_api():
    assert identity.MAX_ID == security_validation.MAX_ID


@pytest.mark.parametrize("number", INVALID)
async def test_every_runtime_rejects_an_invalid_id(tmp_path, number):
    for runtime in (on_process, on_docker, on_cri):
        for user, groups in ((f"{number}:1", ()), (f"1:{number}", ()), ("1:1", (number,))):
            with pytest.raises(RuntimeDriverError, match=RANGE):
                await runtime(image(tmp_path), user, groups)


@pytest.mark.parametrize("runtime", [on_process, on_docker, on_cri])
async def test_the_highest_id_and_leading_zeros_are_valid(tmp_path, runtime):
    assert await runtime(image(tmp_path), "2147483647:007") == "2147483647:7"


@pytest.mark.parametrize("number", INVALID)
async def test_the_files_of_an_image_cannot_supply_an_invalid_id(tmp_path, number):
    images = [
        ("app", f"app:x:{number}:1::/:", ""),
        ("1000", f"app:x:1000:{number}::/:", ""),
        ("1000", "app:x:1000:1::/:", f"staff:x:{number}:app"),
        ("1000:staff", "", f"staff:x:{number}:"),
    ]
    for runtime in (on_process, on_docker):
        for user, passwd, group in images:
            with pytest.raises(RuntimeDriverError, match=RANGE):
                await runtime(image(tmp_path, passwd, group), user)


async def test_an_invalid_id_of_another_user_is_harmless(tmp_path):
    root = image(tmp_path, "nfsnobody:x:4294967294:4294967294::/:\napp:x:1000:5::/:", "nfsnobody:x:4294967294:")
    assert await on_process(root, "01000") == "1000:5"


@pytest.mark.parametrize("number", INVALID)
def test_the_agent_rejects_an_invalid_id_in_the_image(number):
    for options in ({"runAsNonRoot": True}, {"runAsGroup": 5}, {"named": "*"}):
        with pytest.raises(SecurityError, match=f"the image's USER is invalid: .*{RANGE}"):
            secured(number, **options)
    assert secured(number, runAsUser=7).user == "7"


@pytest.mark.parametrize("user", [*TOO_LARGE, "-1", "1000:4294967295"])
def test_the_agent_rejects_an_invalid_id_in_the_annotation(user):
    with pytest.raises(SecurityError, match=f"the annotation {USERS} is invalid: .*{RANGE}"):
        secured("1000", user, runAsNonRoot=True)


def test_leading_zeros_do_not_hide_root():
    with pytest.raises(SecurityError, match="will run as root"):
        secured("00", runAsNonRoot=True)


@pytest.mark.parametrize(
    "keys",
    [
        {"user": "4294967295"},
        {"user": "app:4294967296"},
        {"group_add": ["-1"]},
        {"group_add": ["\N{ARABIC-INDIC DIGIT ZERO}"]},
        {"pre_start": [{"command": "true", "user": "4294967295"}]},
    ],
)
def test_compose_rejects_an_invalid_id(keys):
    with pytest.raises(TranslationError, match=rf"services\.web\.(user|group_add): the ID .*{RANGE}"):
        translated({"services": {"web": {"image": "web", **keys}}})
