"""The resolver, with the real pip and a folder of wheels as its index."""

import shutil
import subprocess
import tarfile
import zipfile

import pytest

from tests.integration.core.plugin.test_install import serving
from tests.support.small_wheels import linux, write_wheel
from windlass.errors import PluginError
from windlass_cluster.resolving import pip_process
from windlass_cluster.resolving.environments import describe_environment, find_mismatch
from windlass_cluster.resolving.resolver import Resolver
from windlass_cluster.resolving.wheels import LOCK_FILE, Wheel

BACKEND = """
import shutil
def build_wheel(wheel_directory, *_, **__):
    shutil.copy("{0}", wheel_directory)
    return "{0}"
"""


@pytest.fixture
def index(tmp_path):
    (tmp_path / "index").mkdir()
    return tmp_path / "index"


@pytest.fixture
def resolver(index):
    with Resolver(["--no-index", "--no-cache-dir", f"--find-links={index}"]) as resolver:
        yield resolver


def resolve(resolver, text, environment, **options):
    (resolution,) = resolver.resolve_all([resolver.request(str(text))], environment, **options)
    return resolution


def filenames(resolution):
    return [wheel.path.name for wheel in resolution.wheels]


def write_project(parent, name, *requirements):
    project = parent / f"{name}-1.0"
    project.mkdir()
    wheel = write_wheel(project, name, "1.0", *requirements)
    (project / "backend.py").write_text(BACKEND.format(wheel.name))
    (project / "pyproject.toml").write_text('[build-system]\nrequires=[]\nbuild-backend="backend"\nbackend-path=["."]')
    return project


def test_markers_and_tags_are_the_targets(resolver, index):
    dependencies = ["fast", "arm; platform_machine == 'aarch64'", "old; python_version < '3.13'", 'more; extra == "x"']
    write_wheel(index, "demo", "1.0", *dependencies, "windlass-orchestrator", "click>=8")
    for name in ("arm", "more", "windlass-orchestrator"):
        write_wheel(index, name, "99")
    for tag in ("cp311-cp311-manylinux_2_17_x86_64", "cp313-cp313-manylinux_2_28_aarch64"):
        write_wheel(index, "fast", "1.0", tag=tag)
    write_wheel(index, "fast", "2.0", tag="cp313-cp313-manylinux_2_39_aarch64")
    target = linux("3.13", "aarch64", click="8.1")

    resolution = resolve(resolver, "Demo[x]", target)

    assert filenames(resolution) == [
        "demo-1.0-py3-none-any.whl",
        "fast-1.0-cp313-cp313-manylinux_2_28_aarch64.whl",
        "arm-99-py3-none-any.whl",
        "more-99-py3-none-any.whl",
    ]
    build = resolution.as_build()
    assert build["provided"] == ["click>=8", "windlass-orchestrator"]
    assert find_mismatch(build, target) == ""
    assert find_mismatch(build | {"provided": ["windlass>=0.1"]}, target) == ""  # as 0.6.0 has stored it
    assert "with glibc 2.27" in find_mismatch(build, linux("3.13", "aarch64", glibc=27, click="8.1"))
    assert "environment has 7.0" in find_mismatch(build, linux("3.13", "aarch64", click="7.0"))
    assert "environment has 3" in find_mismatch(build, linux("3.13", "aarch64", click="8.1", fast="3"))


@pytest.mark.long
def test_conflict_with_the_environment_is_explained(resolver, index):
    write_wheel(index, "click", "7.0")
    wheel = write_wheel(index, "demo", "1.0", "click<8")
    with pytest.raises(PluginError, match=r"Windlass's environment has click 8.1; demo 1.0 depends on click<8"):
        resolve(resolver, wheel, linux(click="8.1"))


@pytest.mark.parametrize("text", ["windlass", "Windlass_Orchestrator[dev]>=1", "./missing.whl", "a b"])
def test_invalid_request_is_rejected(resolver, text):
    with pytest.raises(PluginError, match=r"is not a plugin|neither a file"):
        resolver.request(text)


def test_wheel_for_another_platform_is_rejected(resolver, index):
    wheel = write_wheel(index, "demo", "1.0", tag="cp311-cp311-manylinux_2_17_x86_64")
    with pytest.raises(PluginError, match=r"does not support Python 3.11 on aarch64 with glibc 2.36"):
        resolve(resolver, wheel, linux(cpu="aarch64"))


def test_damaged_wheel_is_rejected(resolver, index):
    (index / "demo-1.0-py3-none-any.whl").write_text("text")
    with pytest.raises(PluginError, match="is not a valid wheel"):
        resolver.request(str(index / "demo-1.0-py3-none-any.whl"))


def test_credentials_are_removed():
    text = "demo @ git+https://me:p@ss@example.com/demo.git@v1?token=secret#subdirectory=a"
    assert pip_process.without_credentials(text) == "demo @ git+https://example.com/demo.git@v1#subdirectory=a"


@pytest.mark.long
def test_build_does_not_fit_where_it_lacks_a_dependency(resolver, index):
    wheel = write_wheel(index, "demo", "1.0", "new; python_version >= '3.13'", 'x; extra == "x"', python="<3.14")
    build = resolve(resolver, wheel, linux()).as_build()
    assert find_mismatch(build, linux("3.12", "aarch64")) == ""
    assert "it needs new if" in find_mismatch(build, linux("3.13"))
    assert "it needs Python <3.14" in find_mismatch(build, linux("3.14"))


@pytest.mark.long
def test_missing_wheel_names_the_platform(resolver, index):
    write_wheel(index, "fast", "1.0", tag="py3-none-manylinux_2_17_x86_64")
    with pytest.raises(PluginError, match=r"no wheel of fast was found for Python 3.11 on aarch64"):
        resolve(resolver, write_wheel(index, "demo", "1.0", "fast"), linux(cpu="aarch64"))


@pytest.mark.long
def test_other_plugins_keep_their_versions(resolver, index, tmp_path):
    pinned = {"first": [Wheel.read(write_wheel(tmp_path, "shared", "1.0"))]}
    write_wheel(index, "shared", "2.0")
    resolution = resolve(resolver, write_wheel(index, "second", "1.0", "shared"), linux(), pinned=pinned)
    assert filenames(resolution)[1:] == ["shared-1.0-py3-none-any.whl"]
    with pytest.raises(PluginError, match=r"the installed plugin first uses shared 1.0"):
        resolve(resolver, write_wheel(index, "third", "1.0", "shared>=2"), linux(), pinned=pinned)


@pytest.mark.long
def test_extra_of_a_provided_library_is_shipped(resolver, index):
    write_wheel(index, "requests", "2.0", 'socks; extra == "socks"')
    write_wheel(index, "requests", "3.0")
    write_wheel(index, "socks", "1.0")
    wheel = write_wheel(index, "demo", "1.0", "requests[socks]", "windlass-orchestrator[dev]")
    assert filenames(resolve(resolver, wheel, linux(requests="2.0")))[1:] == ["socks-1.0-py3-none-any.whl"]


@pytest.mark.long
def test_replaceable_libraries_change_only_if_necessary(resolver, index, tmp_path):
    for name in ("click", "yarl"):
        write_wheel(index, name, "9")
    wheel = resolver.build(str(write_wheel(tmp_path, "windlass-orchestrator", "99", "click>=9", "yarl")))
    resolution = resolver.resolve(wheel, linux(click="8", yarl="1"), replaceable=True)
    assert filenames(resolution) == ["windlass_orchestrator-99-py3-none-any.whl", "click-9-py3-none-any.whl"]


@pytest.mark.long
@pytest.mark.parametrize(("locked", "chosen"), [("9", "9"), ("9.5", "10")], ids=["available", "unavailable"])
def test_new_and_replaced_libraries_get_their_locked_versions(resolver, index, tmp_path, capsys, locked, chosen):
    for name in ("click", "added", "yarl"):
        write_wheel(index, name, "9")
        write_wheel(index, name, "10")
    path = write_wheel(tmp_path, "windlass-orchestrator", "99", "click>=9", "added", "yarl")
    with zipfile.ZipFile(path, "a") as archive:
        archive.writestr(
            LOCK_FILE, f"# a lock\nadded=={locked}\nclick==9\nclick==1 ; sys_platform == 'darwin'\nyarl==9"
        )
    resolution = resolver.resolve(Wheel.read(path), linux(click="8", yarl="1"), replaceable=True)
    assert {wheel.name: wheel.version for wheel in resolution.wheels[1:]} == {"click": chosen, "added": chosen}
    assert ("the tested library versions cannot be installed" in capsys.readouterr().err) == (chosen != locked)


@pytest.mark.long
@pytest.mark.git
def test_folder_sdist_and_repository_are_built(resolver, index, tmp_path):
    library = write_project(tmp_path, "library")
    with tarfile.open(index / "library-1.0.tar.gz", "w:gz") as sdist:
        sdist.add(library, library.name)
    shutil.rmtree(library)
    repository = write_project(tmp_path, "tracked")
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
    for arguments in (["init"], ["add", "."], ["commit", "-m", "first"]):
        subprocess.run(["git", *identity, *arguments], cwd=repository, check=True, capture_output=True)
    url = f"git+file://localhost{repository}"
    project = write_project(tmp_path, "demo", "library", f"tracked @ {url}")

    resolution = resolve(resolver, project, describe_environment())

    assert [wheel.name for wheel in resolution.wheels] == ["demo", "library", "tracked"]
    assert resolver.request(url).wheel.sha256 == resolution.wheels[2].sha256


@pytest.mark.long
def test_environment_without_pip_uses_the_index_of_uv(index, tmp_path, monkeypatch):
    (index / "demo").mkdir()
    wheel = write_wheel(index / "demo", "demo", "1.0")
    (index / "demo/index.html").write_text(f'<a href="{wheel.name}">{wheel.name}</a>')
    (tmp_path / "uv.toml").write_text(f'[[index]]\nurl = "{index.as_uri()}"\ndefault = true')
    monkeypatch.setenv("UV_CONFIG_FILE", str(tmp_path / "uv.toml"))
    monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
    monkeypatch.delenv("PIP_INDEX_URL", raising=False)
    monkeypatch.setattr(pip_process, "find_spec", lambda _: None)
    monkeypatch.setattr(pip_process, "_borrow_pip", lambda directory: directory)
    with Resolver() as resolver:
        assert filenames(resolve(resolver, "demo", linux())) == [wheel.name]
    monkeypatch.setenv("UV_INDEX", index.as_uri())
    with pytest.raises(PluginError, match="choose one with --index-url"):
        Resolver()


@pytest.mark.long
def test_index_is_not_asked_for_windlass_and_its_credentials_are_not_kept(index, monkeypatch):
    monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
    (index / "demo").mkdir()
    wheel = write_wheel(index / "demo", "demo", "1.0", "windlass-orchestrator")
    requested = []
    with serving(index, requested) as url:
        private_url = url.replace("//", "//user:hunter2@")
        with Resolver(["--no-cache-dir", "--index-url", private_url]) as resolver:
            assert "hunter2" not in str(resolve(resolver, "demo", linux()).as_build())
            assert resolver.url_of(wheel.name) == ""
            assert resolver.request(f"{private_url}/demo/{wheel.name}").source == f"{url}/demo/{wheel.name}"
    assert not [path for path in requested if "windlass" in path]


@pytest.mark.parametrize(
    ("url", "is_public"),
    [
        ("https://files.example/packages/{}", True),
        ("http://files.example/packages/{}", False),
        ("https://user:****@files.example/packages/{}", False),
        ("https://files.example/token/packages/{}", False),
        ("https://files.example/packages/{}?token=1", False),
    ],
)
def test_only_a_url_that_cannot_contain_a_token_is_kept(url, is_public):
    url = url.format(f"ab/cd/{'0' * 60}/demo-1.0%2Bcpu-py3-none-any.whl")
    found = pip_process.find_public_url(f"Found link {url}#sha256=0 (from demo)\n", "demo-1.0+cpu-py3-none-any.whl")
    assert found == (url if is_public else "")


def test_a_local_shallow_clone_is_rejected_before_git_runs(resolver, tmp_path):
    (tmp_path / ".git").mkdir()
    (tmp_path / ".git/shallow").touch()
    with pytest.raises(PluginError, match="shallow clone; pass the folder"):
        resolver.request(f"demo @ git+file://localhost{tmp_path}@v1")


def test_a_killed_pip_leaves_no_temporary_files(tmp_path, monkeypatch):
    staging = tmp_path / "staging"
    staging.mkdir()
    monkeypatch.setattr("windlass_cluster.resolving.resolver.staging_directory", lambda: str(staging))
    project = write_project(tmp_path, "demo")
    record = tmp_path / "tmpdir"
    backend = f"import os\nopen('{record}', 'w').write(os.environ['TMPDIR'])\nos.kill(os.getppid(), 9)\n"
    (project / "backend.py").write_text(backend)

    with Resolver(["--no-index", "--no-cache-dir"]) as resolver, pytest.raises(PluginError):
        resolver.request(str(project))

    assert record.read_text().startswith(str(staging))
    assert list(staging.iterdir()) == []
