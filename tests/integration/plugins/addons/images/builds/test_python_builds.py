"""What a built image contains, and what its cache keeps."""

import errno
import hashlib
import os
import shutil
import subprocess
import sys
from unittest import mock

import pytest

from tests.support import registries
from tests.support.python_images import NATIVE_TAGS, PROJECT, SITE_PACKAGES, python_base, uv, write_files
from tests.support.registries import fake_registry
from tests.support.saved_images import oci_archive
from tests.support.small_wheels import write_wheel
from windlass_images.building import cache
from windlass_images.building.errors import BuildError
from windlass_images.building.installing import environment


async def test_an_image_has_an_environment_with_scripts_and_the_project_in_it(build, tmp_path):
    pyproject = PROJECT.format('"tool"') + '[project.scripts]\nserve = "my_app.cli:app.run"\n'
    image = await build({"pyproject.toml": pyproject, "src/my_app/cli.py": "", ".env": "A=1"})
    assert len(image.layer_digests) == len(image.config["rootfs"]["diff_ids"]) == 4
    assert image.config["config"]["Env"][0] == "PATH=/venv/bin:/usr/local/bin:/usr/bin"
    assert (image.config["config"]["Cmd"], image.config["config"]["WorkingDir"]) == (["serve"], "/app")
    assert image.dependencies["venv/bin/python"] == "/usr/local/bin/python3.12"
    assert image.dependencies["venv/bin/tool"].startswith("#!/venv/bin/python\n")
    assert not any(path in text for path in (sys.prefix, str(tmp_path)) for text in image.dependencies.values())
    assert {name for name in image.code if name.startswith("app/")} == {"app/pyproject.toml", "app/src/my_app/cli.py"}
    assert image.code[f"{SITE_PACKAGES}/_my_app.pth"] == "/app/src\n/app\n"
    assert "Version: 1.2" in image.code[f"{SITE_PACKAGES}/my_app-1.2.dist-info/METADATA"]
    write_files(tmp_path, {"serve.py": image.code["venv/bin/serve"], "my_app/cli.py": "class app:\n run = lambda: 7"})
    assert subprocess.run([sys.executable, tmp_path / "serve.py"], check=False).returncode == 7


async def test_the_digest_does_not_depend_on_the_directory_times_or_umask(build, tmp_path, wheels, monkeypatch):
    files = {"requirements.txt": "./plain-1-py3-none-any.whl\ntool==1", "a/b.py": "", ".gitignore": "*.whl"}
    digests = set()
    for name, umask in (("first", 0o022), ("sec ond", 0o077)):
        monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / f"{name}-cache"))
        previous = os.umask(umask)
        try:
            directory = write_files(tmp_path / name, files)
            shutil.copy(wheels / "plain-1-py3-none-any.whl", directory)
            os.utime(directory / "a/b.py", (umask, umask))
            digests.add((await build(directory=directory)).digest)
        finally:
            os.umask(previous)
        # uv writes another kind of script for an interpreter with a space in its path.
        (tmp_path / f"{name} env").symlink_to(sys.prefix)
        monkeypatch.setattr(sys, "executable", str(tmp_path / f"{name} env/bin/python"))
    assert len(digests) == 1


async def test_only_a_change_of_the_dependencies_installs_them_again(build, reported):
    first = await build({"requirements.txt": "-r more/base.txt", "more/base.txt": "tool==1", "app.py": "a = 1"})
    reported.clear()
    second = await build({"app.py": "a = 2"})
    assert not reported
    assert first.layer_digests[:-1] == second.layer_digests[:-1]
    assert first.layer_digests[-1] != second.layer_digests[-1]
    assert second.config["config"]["Cmd"] == ["python", "app.py"]
    assert (await build({"more/base.txt": "tool==2"})).installed == {"tool-2"}


async def test_a_damaged_cache_is_repaired_and_unused_files_expire(build):
    first = await build({"requirements.txt": "plain"})
    for path in cache.default_directory().glob("sha256-*"):
        if not path.suffix:
            path.write_bytes(b"")
    unused = write_files(cache.default_directory(), {"unused": ""}) / "unused"
    os.utime(unused, (0, 0))
    assert (await build()).digest == first.digest
    assert not unused.exists()


@pytest.mark.parametrize(
    ("architecture", "glibc", "tag"),
    [
        ("amd64", 36, NATIVE_TAGS[0]),
        ("amd64", 41, NATIVE_TAGS[1]),
        ("arm64", 36, NATIVE_TAGS[2]),
        ("arm64", None, NATIVE_TAGS[3]),
    ],
)
async def test_wheels_and_markers_are_for_the_image(build, tmp_path, architecture, glibc, tag):
    bases = [python_base(architecture=name, glibc=glibc) for name in ("amd64", "arm64")]
    (tmp_path / "both.tar").write_bytes(oci_archive(*bases))
    files = {"requirements.txt": "native\nplain; python_version == '3.12'\ntool; python_version != '3.12'"}
    image = await build(files, base=tmp_path / "both.tar", platform=f"linux/{architecture}")
    assert image.config["architecture"] == architecture
    assert image.installed == {"native-1", "plain-1"}
    assert tag in image.dependencies[f"{SITE_PACKAGES}/native-1.dist-info/WHEEL"]


@pytest.mark.parametrize("lock", ["uv.lock", "pylock.toml"])
async def test_a_lock_file_decides_the_versions_until_it_is_out_of_date(build, project, lock):
    pyproject = PROJECT + '[dependency-groups]\ndev = ["plain"]\n'
    write_files(project, {"pyproject.toml": pyproject.format('"tool<2"')})
    compiling = ["pip", "compile", "pyproject.toml", "--python-version=3.12", "-o", lock]
    uv(project, *(["lock"] if lock == "uv.lock" else compiling))
    assert (await build({"pyproject.toml": pyproject.format('"tool"')})).installed == {"tool-1"}
    for requirement, missing in (("tool>=2", "tool>=2"), ("tool[more]", "plain")):
        with pytest.raises(BuildError, match=f"{lock} is out of date: .* needs {missing}"):
            await build({"pyproject.toml": pyproject.format(f'"{requirement}"')})


@pytest.mark.parametrize("is_locked", [False, True])
async def test_a_project_may_exclude_the_python_that_windlass_runs_on(build, project, is_locked):
    pyproject = PROJECT.format('"tool<2"')
    write_files(project, {"pyproject.toml": pyproject})
    older = {"pyproject.toml": pyproject.replace(">=3.11", ">=3.11,<3.13")}
    if is_locked:
        uv(project, "lock")
        older["uv.lock"] = (project / "uv.lock").read_text().replace(">=3.11", ">=3.11, <3.13")
    assert (await build(older)).installed == {"tool-1"}


async def test_hashes_are_verified(build, wheels):
    digest = hashlib.sha256((wheels / "tool-1-py3-none-any.whl").read_bytes()).hexdigest()
    files = {
        "pyproject.toml": PROJECT.format('"tool"'),
        "requirements.txt": f"-e .\ntool==1 \\\n  --hash=sha256:{digest}",
    }
    assert (await build(files)).installed == {"tool-1"}
    with pytest.raises(BuildError, match="Hash mismatch"):
        await build({"requirements.txt": f"tool==1 --hash=sha256:{'0' * 64}"})


@pytest.mark.parametrize("declaration", ["pyproject.toml", "uv.lock", "requirements.txt"])
async def test_a_package_inside_the_project_is_part_of_the_code(build, project, declaration):
    pyproject = PROJECT.format('"part"') + '[tool.uv.sources]\npart = { path = "libs/part" }\n'
    part = '[project]\nname = "part"\nversion = "1"\ndependencies = ["plain"]\n'
    write_files(project, {"pyproject.toml": pyproject, "libs/part/pyproject.toml": part, "libs/part/src/part.py": ""})
    if declaration == "uv.lock":
        uv(project, "lock")
    image = await build({declaration: "-e ./libs/part"} if declaration == "requirements.txt" else {})
    assert image.installed == {"plain-1"}
    assert image.code[f"{SITE_PACKAGES}/_part.pth"].startswith("/app/libs/part/src\n")


async def test_a_member_of_a_workspace_uses_its_lock_file(build, project):
    write_files(project, {"pyproject.toml": '[tool.uv.workspace]\nmembers = ["web"]\n'})
    uv(write_files(project / "web", {"pyproject.toml": PROJECT.format('"tool<2"')}), "lock")
    assert (await build({"pyproject.toml": PROJECT.format('"tool"')}, directory=project / "web")).installed == {
        "tool-1"
    }


async def test_a_workspaces_other_members_are_added_if_they_are_needed(build, project):
    member = PROJECT.format('"part"') + "[tool.uv.sources]\npart = { workspace = true }\n"
    files = {"pyproject.toml": '[tool.uv.workspace]\nmembers = ["libs/*", "web"]\n', "web/pyproject.toml": member}
    for name in ("part", "unused"):
        files[f"libs/{name}/pyproject.toml"] = f'[project]\nname = "{name}"\nversion = "1"\ndependencies = ["plain"]\n'
    uv(write_files(project, files | {"libs/part/src/part.py": "", "libs/part/.env": "A=1"}), "lock")
    image = await build(directory=project / "web")
    assert image.installed == {"plain-1"}
    assert image.code[f"{SITE_PACKAGES}/_part.pth"].startswith("/workspace/libs/part/src\n")
    outside = {name for name in image.code if name.startswith("workspace/")}
    assert outside == {"workspace/libs/part/pyproject.toml", "workspace/libs/part/src/part.py"}
    with pytest.raises(BuildError, match="is outside the project"):
        await build({"requirements.txt": "-e ../libs/part"}, directory=project / "no-member")


@pytest.mark.parametrize(("name", "files"), [("excluded", {"pyproject.toml": ""}), ("no-project", {})])
async def test_a_directory_that_is_no_member_does_not_use_the_workspaces_lock(build, project, name, files):
    write_files(
        project, {"pyproject.toml": 'tool.uv.workspace = {members = ["*"], exclude = ["excluded"]}', "uv.lock": ""}
    )
    assert (await build({"requirements.txt": "plain", **files}, directory=project / name)).installed == {"plain-1"}


async def test_a_large_package_keeps_its_own_layer_when_others_change(build, wheels, monkeypatch):
    monkeypatch.setattr(environment, "LARGE_BYTES", 1000)
    write_wheel(wheels, "large", "1", plugin="#" * 1000)
    first = await build({"requirements.txt": "large"})
    compressed = mock.Mock(wraps=environment.write_layer)
    monkeypatch.setattr(environment, "write_layer", compressed)
    second = await build({"requirements.txt": "large\ntool"})
    assert compressed.call_count == 1
    assert first.layer_digests[:3] == second.layer_digests[:3]
    assert {name.split("/")[4] for name in second.added[0]} == {"large.py", "large-1.dist-info"}
    assert not second.added[0].keys() & second.added[1].keys()
    assert second.installed == {"large-1", "tool-2"}


@pytest.mark.parametrize(
    ("procfile", "variables", "output"),
    [
        ("\ufeffworker: echo no\r\nweb: echo 0.0.0.0:$PORT\r\n", {}, "0.0.0.0:8000\n"),
        ("# web: echo no\nweb: echo one; echo two && echo $PORT", {"PORT": "81"}, "one\ntwo\n81\n"),
        ("web: poetry run echo one && uv run --frozen echo two", {}, "one\ntwo\n"),
        ("release: echo no\nworker: A=b /bin/sh -c 'echo $A'", {}, "b\n"),
    ],
)
async def test_a_procfile_gives_the_command(build, reported, procfile, variables, output):
    image = await build({"requirements.txt": "", "Procfile": procfile, "app.py": ""})
    command = image.config["config"]["Cmd"]
    assert subprocess.check_output(command, env={"PATH": os.defpath, **variables}, text=True) == output
    assert any("does not run `release`" in line for line in reported) == ("release" in procfile)


@pytest.mark.parametrize(
    ("files", "settings", "program", "count"),
    [
        ({"main.py": ""}, {}, "/bin/sh", 1),
        ({"main.py": ""}, {"procfile": True}, "/bin/sh", 0),
        ({"main.py": ""}, {"procfile": False}, "python", 0),
        ({"main.py": "", "Procfile": "web: python main.py"}, {}, "/bin/sh", 0),
        ({}, {}, "/bin/sh", 0),
    ],
)
async def test_a_procfile_that_replaces_a_command_names_the_option(build, reported, files, settings, program, count):
    image = await build({"requirements.txt": "", "Procfile": "web: serve"} | files, settings=settings)
    assert image.config["config"]["Cmd"][0] == program
    assert sum("--no-procfile" in line for line in reported) == count


async def test_a_procfiles_command_receives_the_containers_signals(build):
    image = await build({"requirements.txt": "", "Procfile": "web: /bin/sh -c 'echo $$'"})
    with subprocess.Popen(image.config["config"]["Cmd"], stdout=subprocess.PIPE) as process:
        assert int(process.stdout.read()) == process.pid


SCRIPT = '# /// script\n# requires-python = ">=3.11"\n# dependencies = [{}]\n# ///\n'


async def test_a_script_has_its_inline_dependencies_and_only_the_modules_that_it_imports(build, reported):
    files = {"near.py": "from deep.a import b", "deep/a.py": "", "deep/data.txt": "", "other.py": "", "id_rsa": ""}
    script = SCRIPT.format('"tool<2"') + "import os, near as n\n"
    image = await build(files | {"job.py": script, "requirements.txt": "plain"}, script="job.py")
    assert (image.installed, image.config["config"]["Cmd"]) == ({"tool-1"}, ["python", "job.py"])
    sent = {name.removeprefix("app/") for name in image.code if name.startswith("app/")}
    assert sent == {"job.py", "near.py", "deep/a.py", "deep/data.txt"}
    reported.clear()
    await build({"job.py": f"{script}print()"}, script="job.py")
    assert not reported
    assert (await build({"job.py": SCRIPT.format('"tool"')}, script="job.py")).installed == {"tool-2"}
    assert (await build(script="other.py")).installed == {"plain-1"}
    with pytest.raises(BuildError, match=r"the script .* is excluded by an ignore file"):
        await build({".gitignore": "job.py"}, script="job.py")


async def test_a_directory_with_one_script_is_built_from_its_lock(build, project):
    uv(write_files(project, {"job.py": SCRIPT.format('"tool<2"'), "data.txt": ""}), "lock", "--script=job.py")
    image = await build({"job.py": SCRIPT.format('"tool"')})
    assert (image.installed, image.config["config"]["Cmd"]) == ({"tool-1"}, ["python", "job.py"])
    assert "app/data.txt" in image.code
    with pytest.raises(BuildError, match="several scripts with inline metadata"):
        await build({"second.py": SCRIPT.format("")})


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({"app.py": ""}, "has neither pyproject.toml nor requirements.txt"),
        ({"pyproject.toml": "[project"}, "pyproject.toml is invalid"),
        ({"pyproject.toml": "[project]\nscripts = 1"}, "project.scripts must be of type dict"),
        ({"pyproject.toml": '[project.scripts]\n"../x" = "a:b"'}, "must have the form"),
        ({"pyproject.toml": '[project]\nrequires-python = ">=3.13"'}, "but the base image has 3.12.4"),
        ({"pyproject.toml": '[project]\ndynamic = ["dependencies"]'}, "does not list the dependencies"),
        ({"pyproject.toml": '[build-system]\nbuild-backend = "maturin"'}, "needs its build backend"),
        ({"requirements.txt": "-e ../wheels"}, "is outside the project"),
        ({"pyproject.toml": "[tool.windlass.build]\nrun = []"}, "build.run is not a setting"),
        ({"pyproject.toml": "[tool.windlass.build]\ncommands = 'make'"}, "commands must be a list of shell commands"),
        ({"pyproject.toml": "[tool.windlass.build]\ndebian-packages = ['-oA=b']"}, "must be a list of package names"),
        ({"pyproject.toml": "[tool.windlass.build]\ndebian-packages = ['git']"}, "needs a base image with apt-get"),
        ({"pyproject.toml": "[tool.windlass.build]\ndependencies = 'a.txt'"}, "a.txt does not exist"),
        (
            {"pyproject.toml": "[tool.windlass.build]\ncommands = ['make']"},
            "needs a container.*`docker` is not on the PATH",
        ),
        (
            {"pyproject.toml": "[tool.poetry.dependencies]\npython = '~3.11'", "requirements.txt": ""},
            "requires Python ==3.11",
        ),
        ({"pylock.toml": "packages = [1]"}, "pylock.toml is invalid"),
    ],
)
async def test_a_project_that_cannot_be_built_is_explained(build, files, message):
    with pytest.raises(BuildError, match=message):
        await build(files)


async def test_a_full_disk_names_the_cache(build, monkeypatch):
    monkeypatch.setattr(environment, "write_layer", mock.Mock(side_effect=OSError(errno.ENOSPC, "No space")))
    with pytest.raises(BuildError, match=f"No space; free some for {cache.default_directory()}"):
        await build({"requirements.txt": ""})


async def test_a_base_image_is_pulled_once_and_again_on_request(build):
    async with fake_registry() as registry:
        _, layers = registry.push(python_base(architecture="amd64", Labels={"a": "b"}, Entrypoint=["/usr/bin/python3"]))
        base = f"{registry.host}/python:1"
        first = await build({"requirements.txt": ""}, base=base)
        assert first.layer_digests[:2] == layers
        assert first.config["config"]["Labels"] == {"a": "b"}
        assert "Entrypoint" not in first.config["config"]
        registry.push(python_base("3.13", architecture="amd64"))
        registry.requests.clear()
        assert (await build(base=base)).digest == first.digest
        assert not registry.requests
        assert "venv/bin/python3.13" in (await build(base=base, pull=True)).dependencies
        assert not registry.requests_for(layers[0])
        with pytest.raises(BuildError, match="it is for linux/amd64, but the build is for linux/arm64"):
            await build(base=base, platform="linux/arm64")
        with pytest.raises(BuildError, match=r"cannot use the base image .*python:2: .* 404"):
            await build(base=f"{registry.host}/python:2")


async def test_a_limit_of_pulls_stops_only_a_changed_base_image_and_is_not_retried(build):
    def limit(request):
        return registries.error(429, "You have reached your pull rate limit.") if request.method == "GET" else None

    async with fake_registry() as registry:
        registry.push(python_base(architecture="amd64"))
        base = f"{registry.host}/python:1"
        first = await build({"requirements.txt": ""}, base=base)
        registry.intercept = limit
        assert (await build(base=base, pull=True)).digest == first.digest
        registry.push(python_base("3.13", architecture="amd64"))
        registry.requests.clear()
        with pytest.raises(BuildError, match=f"pull rate limit.* run `docker login {registry.host}`"):
            await build(base=base, pull=True)
        assert [request.method for request in registry.requests] == ["HEAD", "GET"]
