"""`windlass compose` against a cluster in this process, whose containers are simulated."""

import json
from pathlib import Path

import pytest

from tests.integration.plugins.cli.test_apply_command import cluster, config_map, names, run  # noqa: F401
from tests.integration.plugins.cli.test_pruning import invoke, write
from tests.support.python_images import python_base
from tests.support.saved_images import docker_archive
from windlass_compose.commands import waiting

QUICK = "restart: always, stop_grace_period: 1s, deploy: {update_config: {order: stop-first}}"
EXITS = "annotations: {hollow.windlass.dev/run-seconds: '0', hollow.windlass.dev/exit-code: '7'}"
WEB = f"services:\n  web: {{image: 'app:${{TAG:-1}}', {QUICK}}}\n"
SHOP = f"""\
services:
  my_db: {{image: 'db:${{TAG:-1}}', volumes: ['data:/data', /cache], {QUICK}}}
  web: {{image: 'app:${{TAG:-1}}', depends_on: [my_db], ports: ['80'], {QUICK}}}
volumes: {{data: {{}}}}
"""


@pytest.fixture
def project(cluster, tmp_path, monkeypatch, request):  # noqa: F811
    """Enter the directory of a project that is named after the test, and return that name."""
    name = request.node.name.replace("_", "-")[5:35].strip("-")
    write(f"{name}/compose.yaml", SHOP)
    monkeypatch.chdir(tmp_path / name)
    monkeypatch.setattr(waiting, "POLL_SECONDS", 0.1)
    return name


def compose(line):
    result = invoke("compose", *line.split())
    assert result.exit_code == 0, result.output
    return result.stdout


def error_of(line):
    result = invoke("compose", *line.split())
    assert result.exit_code == 1, result.output
    return result.stderr


def listed(field="State"):
    return {row["Service"]: row[field] for row in map(json.loads, compose("ps -a --format json").splitlines())}


def test_named_services_leave_the_others_alone(project, cluster, monkeypatch):  # noqa: F811
    assert compose("up -d --no-deps web") == ""
    assert listed() == {"web": "running"}
    assert names(cluster, "persistentvolumeclaims", project) == set()
    web = compose("ps -q web")
    monkeypatch.setenv("TAG", "2")
    compose("up -d my_db")
    assert listed("Image") == {"my_db": "db:2", "web": "app:1"}
    assert compose("ps -q web") == web
    assert compose("port web 80").startswith("0.0.0.0:3")
    assert f"{project} running(2)" in compose("ls --format {{.Name}}\\t{{.Status}}").replace("\t", " ")
    compose("stop -t 0")
    assert (listed(), compose("ps -q")) == ({"my_db": "exited", "web": "exited"}, "")
    assert 'service "web" is not running' in error_of("exec web date")
    compose("start web")
    assert listed() == {"my_db": "running", "web": "running"}


def test_start_names_the_services_that_it_skips(project):
    compose("up -d --no-deps web")
    for line in ("compose start", "compose start web"):
        result = invoke(*line.split())
        assert result.exit_code == 0, result.output
        assert result.stderr == "warning: service my_db has no container to start; run `windlass compose up -d`\n"


def test_start_of_a_missing_service_starts_its_dependencies_and_fails(project):
    compose("create my_db")
    assert '"web" has no container to start' in error_of("start web")
    assert listed() == {"my_db": "running"}


def test_a_new_key_for_a_volume_recreates_its_services_once(project):
    compose("up -d")
    before = listed("ID")
    write("compose.yaml", SHOP.replace("'data:", "'new:").replace("data: {}", f"new: {{name: {project}_data}}"))
    compose("up -d")
    after = listed("ID")
    assert {name for name in after if after[name] != before[name]} == {"my_db"}
    compose("up -d")
    assert listed("ID") == after


def test_after_down_a_replaced_volume_is_named_once(project):
    compose("create my_db")
    compose("down")
    write("compose.yaml", SHOP.replace("data: {}", "data: {name: other}"))
    assert f"its data stays in the volume {project}_data" in invoke("compose", "create", "my_db").stderr
    compose("down")
    assert "its data stays" not in invoke("compose", "create", "my_db").stderr


def test_the_version_is_also_an_option():
    assert compose("--version") == compose("-v") == compose("version") != ""


def test_down_deletes_only_the_projects_own_volumes(project, cluster):  # noqa: F811
    write("compose.yaml", SHOP.replace("/cache]", "/cache, 'kept:/kept']").replace("data: {}", "data: {}, kept: {}"))
    run("apply", "-f", ".")
    run("apply", "-f", "-", "-n", project, stdin=config_map("mine"))
    claims = names(cluster, "persistentvolumeclaims", project)
    write(f"../other/{project}/compose.yaml", WEB.replace("app:", "other:"))
    assert "nothing was changed" in error_of(f"-f ../other/{project}/compose.yaml down -v")
    compose(f"-p {project} down -t 0")
    assert (listed(), names(cluster, "persistentvolumeclaims", project)) == ({}, claims)
    write("compose.yaml", Path("compose.yaml").read_text().replace("kept: {}", "kept: {external: true}"))
    compose("down -v")
    assert names(cluster, "persistentvolumeclaims", project) == {"kept"}
    assert "mine" in names(cluster, "configmaps", project)


def test_up_replaces_and_removes_only_on_request(project, monkeypatch):
    run("apply", "-f", ".")
    write("compose.yaml", WEB)
    assert "orphan services (my_db)" in invoke("compose", "up", "-d").stderr
    web = compose("ps -q web")
    monkeypatch.setenv("TAG", "2")
    compose("up -d --no-recreate")
    assert compose("ps -q web") == web
    monkeypatch.delenv("TAG")
    compose("up -d --force-recreate --remove-orphans")
    assert listed() == {"web": "running"}
    assert compose("ps -q web") != web


def test_a_renamed_writer_waits_for_its_former_self(project, cluster):  # noqa: F811
    writer = "services: {NAME: {image: 'db:1', volumes: ['data:/data'], SLOW}}\nvolumes: {data: {}}\nname: PROJECT\n"
    writer = writer.replace("PROJECT", project).replace("SLOW", "annotations: {hollow.windlass.dev/stop-seconds: '1'}")
    write("compose.yaml", writer.replace("NAME", "db"))
    compose("up -d")
    write("compose.yaml", writer.replace("NAME", "postgres"))
    compose("up -d --remove-orphans --take-over")
    running = run("get", "pods", "-n", project, "--field-selector=status.phase=Running", "-o", "name")
    assert not [name for name in running if name.startswith("pod/db-")]
    follows = r"jsonpath={.metadata.annotations.compose\.windlass\.dev/follows}"
    assert run("get", "deployment/postgres", "-n", project, "-o", follows) == ["db"]


def test_an_unhealthy_service_ends_the_wait(project, monkeypatch):
    monkeypatch.setattr(waiting, "REPORT_SECONDS", -2.5)
    check = "healthcheck: {test: check, interval: 1s, timeout: 1s, retries: 1}"
    vpn = f"vpn: {{image: vpn, {check}, annotations: {{hollow.windlass.dev/exec-exit-code: '1'}}}}"
    write("compose.yaml", f"services:\n  {vpn}\n")
    assert "service vpn is unhealthy" in error_of("up --wait")
    guest = "app: {image: app, network_mode: 'service:vpn', depends_on: {vpn: {condition: service_healthy}}}"
    write("compose.yaml", f"services:\n  {vpn}\n  {guest}\n")
    assert "service vpn is unhealthy" in error_of("up -d")


def test_the_previous_version_restarts_after_a_failed_migration(project, monkeypatch):
    waits = "depends_on: {migrate: {condition: service_completed_successfully}}"
    migrate = f"  migrate: {{image: 'app:${{TAG:-1}}', {EXITS.replace('7', '${CODE:-0}')}}}\n"
    write("compose.yaml", WEB.replace("restart:", f"{waits}, restart:") + migrate)
    compose("up -d")
    monkeypatch.setenv("TAG", "2")
    monkeypatch.setenv("CODE", "1")
    assert "service migrate, which it depends on, has failed" in error_of("up -d")
    web = compose("ps -q web")
    assert "web started with its previous version" in invoke("compose", "restart", "web").stderr
    assert compose("ps -q web") not in ("", web)
    compose("stop web")
    compose("start")
    assert listed()["web"] == "running"


def test_a_misspelled_project_is_reported(project):
    for command in ("stop", "restart", "down"):
        assert 'project "shpo" has no deployed services' in invoke("compose", "-p", "shpo", command).stderr


def test_attached_up_returns_a_services_exit_code(project):
    write("compose.yaml", f"{WEB}  tests: {{image: tests, {EXITS}}}\n")
    assert invoke("compose", "up", "-t", "0", "--exit-code-from", "tests").exit_code == 7
    assert listed() == {"tests": "exited", "web": "exited"}
    assert listed("ExitCode")["tests"] == 7


def test_up_reuses_the_last_build(project, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    (tmp_path / "base.tar").write_bytes(docker_archive(python_base()))
    write("requirements.txt", "")
    write("compose.yaml", "services: {web: {scale: 0, build: {context: ., x-windlass: {base: ../base.tar}}}}")
    built = invoke("compose", "build").stderr.partition("pushed ")[2].partition(",")[0]

    def deployed(line):
        compose(line)
        return run("get", "deployment/web", "-n", project, "-o", "jsonpath={.spec.template.spec.containers[0].image}")

    write("app.py", "changed")
    assert deployed("up -d") == [built]
    compose("down --rmi local")
    assert (rebuilt := deployed("up -d")) != [built]
    write("app.py", "changed again")
    assert deployed("up -d --build") != rebuilt


def test_no_node_has_to_inspect_an_image_that_was_just_built(project, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr("windlass_compose.facts.images.inspect_images", None)
    (tmp_path / "base.tar").write_bytes(docker_archive(python_base(Volumes={"/data": {}}, ExposedPorts=None)))
    write("requirements.txt", "")
    write("compose.yaml", "services: {web: {scale: 0, build: {context: ., x-windlass: {base: ../base.tar}}}}")
    compose("up -d")
    mounts = "jsonpath={.spec.template.spec.containers[0].volumeMounts[*].mountPath}"
    assert run("get", "deployment/web", "-n", project, "-o", mounts) == ["/data"]


def test_run_has_a_pod_that_is_not_the_services(project, cluster):  # noqa: F811
    name = compose("run -d --no-deps -u 7 -w /tmp --entrypoint sh my_db -c $HOME").strip()
    pod = cluster.get("pods", name, project)
    (container,) = pod["spec"]["containers"]
    assert (container["command"], container["args"], container["workingDir"]) == (["sh"], ["-c", "$$HOME"], "/tmp")
    assert "compose.windlass.dev/service" not in pod["metadata"]["labels"]
    assert "windlass.dev/own-names" not in pod["metadata"]["annotations"]
    (policy,) = cluster.list("networkpolicies", project)
    assert policy["spec"]["podSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
    claims = {claim["metadata"]["name"]: claim["metadata"] for claim in cluster.list("persistentvolumeclaims", project)}
    assert "ownerReferences" not in claims.pop("data")
    assert [claim["ownerReferences"][0]["name"] for claim in claims.values()] == [name]
    assert names(cluster, "deployments", project) == names(cluster, "services", project) == set()


def test_run_returns_the_exit_code_and_removes_its_pod(project, cluster):  # noqa: F811
    write("compose.yaml", f"services:\n  tests: {{image: tests, {EXITS}}}\n")
    assert invoke("compose", "run", "--rm", "-T", "tests").exit_code == 7
    assert all("deletionTimestamp" in pod["metadata"] for pod in cluster.list("pods", project))


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("up -d nothing", "no such service: nothing"),
        ("-p elsewhere logs nothing", "no such service: nothing"),
        ("up -d --exit-code-from web", "--detach cannot be combined with --exit-code-from"),
        ("up --scale web=many", "use SERVICE=NUMBER"),
        ("up --watch", "up -d --build"),
        ("start", "has no container to start"),
        ("pause", "use `windlass compose stop`"),
        ("--project-directory /nowhere ps", "no configuration file provided"),
    ],
)
def test_bad_input_exits_with_1(project, line, message):
    assert message in error_of(line)


def test_files_are_found_from_below_and_config_is_a_compose_file(project, monkeypatch, cluster):  # noqa: F811
    write("compose.yaml", WEB + "  debug: {image: tools, profiles: [debug], command: echo $$HOME}\n")
    write("sub/file", "")
    monkeypatch.chdir("sub")
    assert (compose("config --services"), compose("config --profiles")) == ("web\n", "debug\n")
    write("compose.yaml", printed := compose("config debug"))
    assert compose("config debug") == printed
    assert run("--kubeconfig", cluster.kubeconfig, "compose", "-p", "other", "ps", "-q") == []


def test_a_containers_arguments_are_not_our_options(project):
    write("plugins/mine.py", "open('imported', 'w').close()")
    assert "is not running" in error_of("exec web app --plugins-dir plugins --help")
    assert not Path("imported").exists()


@pytest.mark.parametrize("line", ["logs web", "exec web date", "up -d", "down -v"])
def test_the_clusters_commands_point_to_compose_in_a_project(project, line, monkeypatch):
    hint = f"run `windlass compose {line.split()[0]}`"
    assert hint in invoke(*line.split()).stderr
    monkeypatch.chdir("..")
    assert hint not in invoke(*line.split()).stderr
