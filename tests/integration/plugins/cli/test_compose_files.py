"""Compose files, and a third party's format, through `apply`, `diff`, `delete` and the manifests endpoint."""

import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from tests.integration.plugins.cli.test_apply_command import ROOT, cluster, config_map, error_of, names, run  # noqa: F401
from tests.integration.plugins.cli.test_pruning import invoke, write
from tests.support.api_server import serving
from windlass.client import Client
from windlass.client.manifests import ApplySet, apply_manifests, delete_manifests
from windlass.errors import BadRequestError

WEB = "services:\n  web: {image: 'app:${TAG:-1}', restart: always}\n"
DATABASE = "  db: {image: db, restart: always, volumes: ['data:/data']}\nvolumes: {data: {}}\n"
DEBUG = "  debug: {image: tools, restart: always, profiles: [debug]}\n"


def printed(*arguments):
    """Return the namespace and the image of each Deployment."""
    result = invoke("apply", "--print", *arguments)
    assert result.exit_code == 0, result.output
    deployments = [obj for obj in yaml.safe_load_all(result.stdout) if obj["kind"] == "Deployment"]
    return [
        (obj["metadata"]["namespace"], obj["spec"]["template"]["spec"]["containers"][0]["image"]) for obj in deployments
    ]


@pytest.fixture
def no_cluster(tmp_path, monkeypatch):
    for name in ("HOME", "KUBECONFIG", "WINDLASS_DATA_DIR"):
        monkeypatch.setenv(name, str(tmp_path / "none"))
    monkeypatch.chdir(tmp_path)


def test_a_removed_service_disappears_and_its_volume_stays(cluster):  # noqa: F811
    write("shop/compose.yaml", WEB + DEBUG + DATABASE)
    assert invoke("diff", "-f", "shop").exit_code == 1
    assert sum("not fully checked" in line for line in run("apply", "-f", "shop", "--dry-run")) == 1
    assert "shop" not in names(cluster, "namespaces")
    run("apply", "-f", "shop", "-O", "profile=debug", "--wait")
    assert invoke("diff", "-f", "shop/compose.yaml", "--prune").exit_code == 0
    write("shop/compose.yaml", WEB + DEBUG + DATABASE.replace("image: db", "image: db, profiles: [db]"))
    assert invoke("diff", "-f", "shop", "--prune", "--delete-data").exit_code == 0
    write("shop/compose.yaml", WEB + DEBUG)
    assert "deployment.apps/db pruned" in run("apply", "-f", "shop", "--prune")
    assert names(cluster, "deployments", "shop") == {"web", "debug"}
    run("delete", "-f", "shop")
    assert names(cluster, "deployments", "shop") == set()
    assert names(cluster, "persistentvolumeclaims", "shop") == {"data"}
    deleted = run("delete", "-f", "shop", "--delete-data", "--no-wait")
    assert deleted[-2:] == ["persistentvolumeclaim/data deleted", "namespace/shop deleted"]


@pytest.mark.parametrize(("level", "expected"), [("baseline", {}), ("privileged", {"type": "spc_t"})])
def test_a_forbidden_selinux_label_does_not_stop_a_service(cluster, level, expected):  # noqa: F811
    metadata = {"name": level, "labels": {"pod-security.kubernetes.io/enforce": level}}
    cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    web = {"image": "app", "restart": "always", "security_opt": ["label=disable", "label=level:s0:c1"]}
    write("labelled/compose.yaml", yaml.safe_dump({"services": {"web": web}}))
    result = invoke("apply", "-n", level, "-f", "labelled", "--wait")
    assert result.exit_code == 0, result.output
    assert ("label=disable has no effect" in result.output) == (not expected)
    [pod] = cluster.list("pods", level)
    assert pod["spec"]["containers"][0]["securityContext"]["seLinuxOptions"] == {"level": "s0:c1", **expected}


def database(service, image="db"):
    return f"services:\n  {service}: {{image: {image}, volumes: ['data:/data']}}\nvolumes: {{data: {{}}}}\n"


def check_out(directory, remote, text):
    write(f"{directory}/compose.yaml", text)
    Path(directory, ".git/config").unlink(missing_ok=True)
    for command in (["init", "-q"], ["remote", "add", "origin", remote]):
        subprocess.run(["git", "-C", directory, *command], check=True)


def test_projects_in_one_namespace_do_not_share_a_claim(cluster):  # noqa: F811
    write("blog/compose.yaml", database("blog-db"))
    write("wiki/compose.yaml", database("wiki-db"))
    run("apply", "-n", "team", "-f", "blog")
    run("apply", "-n", "team", "-f", "wiki")
    assert len(names(cluster, "persistentvolumeclaims", "team")) == 2
    write("wiki/compose.yaml", database("wiki-db").replace("data: {}", "data: {external: true}"))
    run("apply", "-n", "team", "-f", "wiki")
    run("apply", "-n", "team", "-f", "blog")
    assert (
        "other files have objects in it" in run("delete", "-n", "team", "-f", "blog", "--delete-data", "--no-wait")[-1]
    )
    assert names(cluster, "deployments", "team") == {"wiki-db"}


def test_a_rejected_project_is_not_built(cluster, monkeypatch):  # noqa: F811
    async def build_images(project, *_arguments, **_options):
        built.append(project.model["name"])
        return {built[-1]: "built"}

    built = []
    monkeypatch.setattr("windlass_compose.builds.build_images", build_images)
    for name in ("first", "second"):
        write(f"{name}/compose.yaml", database("first").replace("image: db", "build: ."))
    assert "namespace/builds created" in run("apply", "-n", "builds", "-f", "first")
    assert 'of the project "first"' in error_of("apply", "-n", "builds", "-f", "second")
    assert built == ["first"]
    write("second/compose.yaml", database("second").replace("image: db", "build: ."))
    run("apply", "-n", "builds", "-f", "second", "--take-over")
    assert built == ["first", "second"]
    assert names(cluster, "persistentvolumeclaims", "builds") == {"data"}


def test_a_folders_name_identifies_a_project_except_for_deleting_its_data(cluster):  # noqa: F811
    write("one/twin/compose.yaml", database("db"))
    write("two/twin/compose.yaml", database("db", "other"))
    run("apply", "-f", "one/twin")
    assert "deployment.apps/db configured" in run("apply", "-f", "two/twin")
    assert "nothing was changed" in invoke("delete", "-f", "one/twin", "--delete-data").stderr
    assert "deployment.apps/db deleted" in run("delete", "-f", "one/twin", "--no-wait")


def test_similar_names_are_different_projects(cluster):  # noqa: F811
    first = "my_app"
    second = "my-app"
    write(f"{first}/compose.yaml", database("db"))
    write(f"{second}/compose.yaml", database("db", "other"))
    run("apply", "-f", first)
    assert "nothing was changed" in error_of("apply", "-f", second)
    assert "nothing was changed" in invoke("delete", "-f", second, "--delete-data").stderr
    assert invoke("diff", "-f", first).exit_code == 0


def test_a_project_is_recognized_in_another_place(cluster):  # noqa: F811
    write("old/moved/compose.yaml", database("db"))
    run("apply", "-f", "old/moved")
    Path("old").rename("new")
    run("apply", "-f", "new/moved")
    write("new/moved/compose.yaml", "name: moved\n" + database("db", "v2"))
    run("apply", "-f", "new/moved")
    write("anywhere/compose.yaml", database("db", "v3"))
    run("apply", "-f", "anywhere", "-O", "project-name=moved")
    run("delete", "-f", "new/moved", "--no-wait")
    assert names(cluster, "deployments", "moved") == set()


@pytest.mark.git
def test_a_repository_identifies_a_project(cluster):  # noqa: F811
    check_out("ci/work", "https://token@example.org:8443/team/shop.git", database("db"))
    run("apply", "-f", "ci/work")
    check_out("laptop/work", "git@example.org:team/shop", database("db", "v2"))
    run("apply", "-f", "laptop/work")
    check_out("ci/work", "https://example.org/team/blog.git", database("db", "v3"))
    assert "another directory or repository" in error_of("apply", "-f", "ci/work")


def test_profiles_without_a_common_service_are_one_project(cluster):  # noqa: F811
    services = "".join(f"  {name}: {{image: db, profiles: [{name}], volumes: ['data:/data']}}\n" for name in ("a", "b"))
    write("stages/compose.yaml", f"services:\n{services}volumes: {{data: {{}}}}")
    for profile in ("a", "b"):
        run("apply", "-f", "stages", "-O", f"profile={profile}", "--prune")
    assert names(cluster, "deployments", "stages") == {"a", "b"}


def test_projects_at_one_path_stay_apart(cluster):  # noqa: F811
    write("runner/compose.yaml", database("blog-db"))
    run("apply", "-f", "runner")
    write("runner/compose.yaml", database("wiki-db"))
    assert "runner/data of a project with the same name and other services" in error_of("apply", "-f", "runner")
    write("runner/compose.yaml", WEB)
    assert "nothing was changed" in invoke("delete", "-f", "runner").stderr
    run("apply", "-f", "runner")
    run("apply", "-f", "runner", "--prune")
    run("delete", "-f", "runner", "--delete-data", "--no-wait")
    assert names(cluster, "deployments", "runner") == {"blog-db"}


@pytest.mark.usefixtures("no_cluster")
def test_files_options_and_variables_work_as_in_compose(monkeypatch):
    write("shop/compose.yaml", WEB + DEBUG)
    write("shop/compose.override.yaml", "services: {web: {image: overridden}}")
    write("shop/package.json", "{}")
    write("shop/.env", "TAG=2")
    write("next.env", "TAG=3")
    assert printed("-f", "shop") == [("shop", "overridden")]
    main = ("-f", "shop/compose.yaml")
    assert printed(*main) == [("shop", "app:2")]
    assert printed(*main, "-f", "shop/compose.override.yaml", "-n", "other") == [("other", "overridden")]
    assert printed(*main, "-O", "env-file=next.env", "-O", "project-name=next") == [("next", "app:3")]
    monkeypatch.setenv("COMPOSE_PROFILES", "debug")
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "named")
    assert sorted(printed(*main)) == [("named", "app:2"), ("named", "tools")]


@pytest.mark.usefixtures("no_cluster")
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("text", [WEB, '{"services": {"web": {"image": "app:1", "restart": "always"}}}'])
def test_a_file_of_any_name_is_recognized(text, encoding):
    Path("stack.txt").write_bytes(text.encode(encoding))
    assert printed("-f", "stack.txt", "-n", "shop") == [("shop", "app:1")]


@pytest.mark.usefixtures("no_cluster")
def test_only_a_build_needs_the_images_add_on(monkeypatch):
    monkeypatch.setitem(sys.modules, "windlass_images", None)
    write("shop/compose.yaml", WEB)
    assert printed("-f", "shop") == [("shop", "app:1")]
    write("shop/compose.yaml", WEB + "  worker: {build: .}\n")
    error = error_of("apply", "--print", "-f", "shop")
    assert error.startswith(
        "shop/compose.yaml: line 3: services.worker.build: building needs the add-on windlass-images"
    )


@pytest.mark.usefixtures("no_cluster")
def test_mistakes_name_the_file_and_what_to_do():
    write("apps/shop/compose.yaml", WEB)
    write("map.yaml", config_map("map"))
    main = ("apply", "--print", "-f", "apps/shop/compose.yaml")
    assert "submit them separately" in error_of(*main, "-f", "map.yaml")
    assert "\n  profile: " in error_of(*main, "-O", "profiles=debug")
    assert "`-f apps/shop/compose.yaml`" in error_of("apply", "--print", "-Rf", "apps")
    write("apps/shop/compose.yaml", "name: kube-system\n" + WEB)
    assert error_of(*main).startswith("apps/shop/compose.yaml: line 1: name: ")


@pytest.mark.usefixtures("no_cluster")
def test_a_directory_of_manifests_may_have_one_named_compose():
    write("app/compose.yaml", config_map("compose"))
    write("app/other.yaml", config_map("other"))
    write("app/unused.yaml", "# nothing")
    assert [line for line in run("apply", "--print", "-f", "app") if "name" in line] == [
        "  name: compose",
        "  name: other",
    ]


def test_a_third_partys_format(cluster, monkeypatch):  # noqa: F811
    write("plugins/env_files.py", (ROOT / "examples/plugins/env_files.py").read_text())
    monkeypatch.setenv("WINDLASS_PLUGINS_DIR", str(Path("plugins").absolute()))
    write("settings.env", "COLOR=red")
    assert run("apply", "-f", "settings.env", "-O", "prefix=APP_") == ["configmap/settings created"]
    assert cluster.get("configmaps", "settings")["data"] == {"APP_COLOR": "red"}
    assert run("delete", "-f", "settings.env") == ["configmap/settings deleted"]


@pytest.mark.usefixtures("cluster")
def test_manifests_load_no_plugin():
    write("map.yaml", config_map("plain"))
    program = "import atexit, sys; atexit.register(lambda: print(*sys.modules)); import windlass.cli.__main__"
    command = [sys.executable, "-c", program, "apply", "-f", "map.yaml"]
    modules = subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()
    assert {"windlass.plugin.loading.manager", "windlass_compose"}.isdisjoint(modules)


async def test_the_server_converts_a_file_without_its_own_files_and_variables(tmp_path, monkeypatch):
    monkeypatch.setenv("TAG", "from-the-server")
    (secret := tmp_path / "secret.env").write_text("PASSWORD=hunter2")
    async with serving(tmp_path) as server:
        client = Client(server.transport)
        results = await apply_manifests(client, f"name: shop\n{WEB}{DATABASE}", include_object=True)
        assert {result.action for result in results} == {"created"}
        assert "from-the-server" not in str(results)
        for key in (
            f"env_file: {secret}",
            f"extends: {{file: {secret}, service: a}}",
            "build: .",
            "volumes: ['./a:/a']",
        ):
            with pytest.raises(BadRequestError, match="windlass apply -f"):
                await apply_manifests(client, f"name: shop\nservices:\n  web:\n    image: app\n    {key}")
        results = await apply_manifests(client, f"name: shop\n{WEB}", apply_set=ApplySet("compose-shop", prune=True))
        assert ("deployment.apps/db", "pruned") in [(result.label, result.action) for result in results]
        results = await delete_manifests(client, f"name: shop\n{WEB}")
        assert [result.label for result in results if result.action != "deleted"] == [
            "persistentvolumeclaim/data",
            "namespace/shop",
        ]


async def test_a_blocked_plugin_is_named(tmp_path):
    (tmp_path / "config.toml").write_text('[plugins]\nblocked = ["windlass-compose"]')
    async with serving(tmp_path, config=tmp_path / "config.toml") as server:
        with pytest.raises(BadRequestError) as raised:
            await apply_manifests(Client(server.transport), WEB)
    assert "needs the plugin windlass-compose" in raised.value.hint
