"""The steps of a build in real containers: in a pod on each runtime, and in Docker."""

import sys

import pytest

from tests.support.pods import pod_manifest
from tests.support.python_images import write_files
from tests.support.runnable_python import runnable_base
from tests.support.small_wheels import write_sdist

pytestmark = [pytest.mark.long, pytest.mark.busybox]
COMPILE = 'subprocess.run([os.environ.get("CC", "id")], check=True)'
COMMANDS = (
    "--run=cat input >made; id -u >>made",
    "--run=test ! -e /var/run/secrets && echo in the container; sleep 600 &",
)
CHECK = "python -c 'import native' && cat made /usr/share/installed && test ! -e /etc/obsolete && test ! -e /wheels && echo ok"


@pytest.fixture(scope="module")
def base(tmp_path_factory):
    path = tmp_path_factory.mktemp("base") / "base.tar"
    path.write_bytes(runnable_base())
    return path


@pytest.fixture
def build(cluster, base, tmp_path):
    (tmp_path / "packages").mkdir()
    write_sdist(tmp_path / "packages", "native", "1", build=COMPILE)

    def build(files, *options, check=True):
        project = write_files(tmp_path / "project", {"requirements.txt": "", **files})
        variables = ("PIP_NO_INDEX=1", f"PIP_FIND_LINKS={tmp_path}/packages", f"XDG_CACHE_HOME={tmp_path}/cache")
        command = ("-m", "windlass.cli", "images", "build", str(project), f"--base={base}", *options)
        return cluster.run("env", *variables, sys.executable, *command, check=check)

    return build


@pytest.mark.every_runtime
def test_packages_a_compiler_and_commands_run_in_pods_once(cluster, namespace, build):
    options = ("-n", namespace, "--debian-package=gettext", "--run=rm /etc/obsolete", *COMMANDS)
    first = build({"requirements.txt": "native", "input": "text\n", "app.py": ""}, *options)
    assert first.stderr.count(f", in the pod {namespace}/windlass-build-") == 3
    assert "\n  in the container\n" in first.stderr
    second = build({"requirements.txt": "native", "app.py": "edited"}, *options)
    assert "in the pod" not in second.stderr
    assert {one["spec"]["repository"] for one in cluster.get("pushedimages", "-n", namespace)["items"]} == {"project"}
    cluster.wait(lambda: not cluster.get("pods", "-n", namespace)["items"])

    container = {"command": ["/bin/sh", "-c", CHECK]}
    cluster.create(
        namespace, pod_manifest("check", image=second.stdout.strip(), container=container, restartPolicy="Never")
    )
    cluster.wait(lambda: cluster.get("pod", "check", "-n", namespace)["status"]["phase"] in ("Succeeded", "Failed"))
    text, user, installed, verdict = cluster.logs(namespace, "check").splitlines()
    assert (text, user, installed.split()[-1], verdict) == ("text", "0", "gettext", "ok")
    assert "build-essential" not in installed


def test_a_restricted_namespace_with_a_quota_runs_commands_but_not_apt(cluster, namespace, build):
    cluster.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
    cluster.kubectl("create", "quota", "limits", "-n", namespace, "--hard=limits.memory=2Gi")
    cluster.wait(lambda: cluster.get("resourcequota", "limits", "-n", namespace).get("status", {}).get("used"))
    options = ("-n", namespace, "--run-in=cluster")
    assert "without root\n  61000\n" in build({}, *options, "--run=id -u >made; cat made").stderr
    assert "violates PodSecurity" in build({}, *options, "--debian-package=gettext", check=False).stderr
    failed = build({}, *options, r"--run=printf '\033[2Jfailed\a'; exit 3", check=False)
    assert (failed.returncode, failed.stderr.rpartition("` ")[2]) == (1, "exited with 3: failed\n")


@pytest.mark.docker
def test_an_archive_is_built_in_docker_which_keeps_nothing(build, dockerd, tmp_path):
    result = build({"input": "text\n"}, f"--output={tmp_path}/image.tar", *COMMANDS)
    assert "running the commands, in Docker\n  in the container\n" in result.stderr
    assert "windlass-build-" not in dockerd.docker("images") + dockerd.docker(
        "ps", "--all", "--filter=name=^windlass-build"
    )
    dockerd.docker("load", f"--input={tmp_path}/image.tar")
    assert dockerd.docker("run", "--rm", "--network=none", "project", "cat", "made").split() == ["text", "0"]
    dockerd.docker("rmi", "project")


@pytest.mark.docker
def test_docker_gets_a_compose_build_but_not_a_preview(cluster, namespace, base, dockerd, tmp_path):
    def windlass(*arguments):
        cluster.run("env", f"XDG_CACHE_HOME={tmp_path}/cache", sys.executable, "-m", "windlass.cli", *arguments)

    def text_in(service):
        return dockerd.docker("run", "--rm", "--network=none", f"{namespace}-{service}", "cat", "text").strip()

    files = {
        "python.yaml": f"services: {{python: {{build: {{context: ., x-windlass: {{base: {base}}}}}}}}}",
        "docker.yaml": "services: {docker: {build: {dockerfile: Derived}}}",
        "Derived": f"FROM {namespace}-python\nCOPY text .\n",
        "requirements.txt": "",
        "text": "built",
    }
    project = write_files(tmp_path / namespace, files)
    for service in ("python", "docker"):
        windlass("compose", "-f", f"{project}/{service}.yaml", "build")
        assert text_in(service) == "built"
    write_files(project, {"text": "previewed"})
    windlass("apply", "--dry-run", "-f", f"{project}/docker.yaml")
    assert text_in("docker") == "built"


@pytest.mark.docker
def test_docker_gets_the_build_of_each_deployment(cluster, namespace, base, dockerd, tmp_path):
    service = f"web: {{scale: 0, build: {{context: ., x-windlass: {{base: {base}}}}}}}"
    project = write_files(tmp_path / namespace, {"compose.yaml": f"services: {{{service}}}", "requirements.txt": ""})
    windlass = ("env", f"XDG_CACHE_HOME={tmp_path}/cache", sys.executable, "-m", "windlass.cli")
    for command, options in (("compose", ("up", "--detach", "--build")), ("apply", ())):
        write_files(project, {"text": command})
        cluster.run(*windlass, command, "-f", f"{project}/compose.yaml", *options)
        assert dockerd.docker("run", "--rm", "--network=none", f"{namespace}-web", "cat", "text").strip() == command
