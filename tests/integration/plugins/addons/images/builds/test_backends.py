"""A project's own build backend. `frontend` runs with this machine's setuptools, in a directory that stands for the container."""

import os
import shutil
import subprocess
import sys
import tarfile

import pytest

from tests.support.python_images import PROJECT, SITE_PACKAGES, write_files
from tests.support.small_wheels import write_wheel
from windlass_images.building.backends.scm import version_variables
from windlass_images.building.errors import BuildError
from windlass_images.building.layers import write_layer
from windlass_images.building.running import Outcome
from windlass_images.building.running.containers import Containers

SETUP = "from setuptools import setup\nsetup(name='shop', version='3', {})\n"
GENERATING_SETUP = """\
import pathlib, subprocess
from setuptools import setup
from setuptools.command.build_py import build_py

class Build(build_py):
    def run(self):
        super().run()
        subprocess.run("cat words.txt >copy.out", shell=True, cwd=self.build_lib + "/shop", check=True)

setup(
    name="shop", version=pathlib.Path("lib/shop/__init__.py").read_text(), cmdclass={"build_py": Build},
    packages=["shop"], package_dir={"": "lib"}, package_data={"shop": ["*.txt", "*.html"]}, scripts=["run"],
    install_requires=["tool<2"], extras_require={"more": ["plain"], "other": ["missing"]},
    entry_points={"console_scripts": ["shop = shop.views:main"]},
)
"""
BACKEND = """\
import glob, os, zipfile

def get_requires_for_build_wheel(config_settings=None):
    return open("tools").read().split() if os.path.exists("tools") else []

def build_wheel(directory, config_settings=None, metadata_directory=None):
    needs = "".join(f"Requires-Dist: {line}" for line in open("needs"))
    with zipfile.ZipFile(f"{directory}/NAME-7-py3-none-any.whl", "w") as wheel:
        wheel.writestr("NAME-7.dist-info/METADATA", f"Name: NAME\\nVersion: 7\\n{needs}")
        for path in glob.glob("NAME/*"):
            wheel.write(path)
            if path.endswith(".ini"):
                wheel.write(path, path + ".default")
            if path.endswith(".po") and not os.path.exists(path[:-2] + "mo"):
                wheel.writestr(path[:-2] + "mo", open(path).read().upper())
    return os.path.basename(wheel.filename)
"""


def own_backend(name, needs="", directory="."):
    """Return the files of a package whose backend is quicker than setuptools."""
    files = {
        "pyproject.toml": '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n'
        f'[project]\nname = "{name}"\ndynamic = ["version", "dependencies", "optional-dependencies"]\n',
        "backend.py": BACKEND.replace("NAME", name),
        "needs": needs,
        f"{name}/__init__.py": "",
    }
    return {os.path.normpath(f"{directory}/{path}"): text for path, text in files.items()}


@pytest.fixture(autouse=True)
def placeholder_of_setuptools(wheels):
    write_wheel(wheels, "setuptools", "80")


@pytest.fixture
def runs(monkeypatch, tmp_path):
    """The names of the files in the container of each step."""
    seen = []
    root = tmp_path / "container"

    async def run(_containers, step, stack_for, _scratch, directory):
        shutil.rmtree(root, ignore_errors=True)
        for layer in stack_for(0).layers.values():
            with tarfile.open(layer.blob.path) as tar:
                tar.extraction_filter = lambda member, _: member
                tar.extractall(root)
        seen.append({path.name for path in root.rglob("*")})
        arguments = [f"{root}{word}" if word.startswith("/") else word for word in step.commands[0][1:]]
        subprocess.run([sys.executable, *arguments], env={"PATH": os.defpath, **step.variables}, check=True)
        files = {f"/{path.relative_to(root)}": path for path in root.glob("wheels/**/*") if path.is_file()}
        return Outcome(0, 0, None, [], "", write_layer(files, directory))

    monkeypatch.setattr(Containers, "run", run)
    return seen


async def test_setup_py_runs_again_only_for_what_it_has_used(build, runs):
    package = {"__init__.py": "3", "views.py": "", "page.html": "", "words.txt": "one"}
    files = {f"lib/shop/{name}": text for name, text in package.items()}
    image = await build(files | {"setup.py": GENERATING_SETUP, "requirements.txt": "-e .[more]", "run": "#!python\n"})
    assert image.installed == {"tool-1", "plain-1"}
    assert image.config["config"]["Cmd"] == ["shop"]
    assert image.code["app/lib/shop/copy.out"] == "one"
    assert image.code["venv/bin/run"] == "#!/venv/bin/python\n"
    assert image.code[f"{SITE_PACKAGES}/_shop.pth"] == "/app/lib\n/app\n"
    assert not [name for name in image.code if "/build/" in name or "egg-info" in name]
    image = await build({"lib/shop/views.py": "edited", "lib/shop/page.html": "edited"})
    assert image.code["app/lib/shop/views.py"] == image.code["app/lib/shop/page.html"] == "edited"
    assert len(runs) == 1
    assert (await build({"lib/shop/words.txt": "two"})).code["app/lib/shop/copy.out"] == "two"
    assert f"{SITE_PACKAGES}/shop-4.dist-info/METADATA" in (await build({"lib/shop/__init__.py": "4"})).code


async def test_generated_files_follow_their_sources(build, project, runs):
    first = await build(own_backend("shop") | {"shop/de.po": "eins"})
    assert (await build(no_cache=True)).digest == first.digest
    await build({"shop/__init__.py": "edited"})
    assert len(runs) == 2
    assert (await build({"shop/de.po": "zwei"})).code["app/shop/de.mo"] == "ZWEI"
    assert (await build({"shop/fr.po": "un"})).code["app/shop/fr.mo"] == "UN"
    (project / "shop/de.po").unlink()
    assert "app/shop/de.mo" not in (await build({"shop/fr.mo": "committed"})).code
    runs.clear()
    await build({"shop/fr.po": "deux"})
    assert len(runs) == 1


async def test_a_second_copy_follows_its_source(build, runs):
    await build(own_backend("shop") | {"shop/a.ini": "one"})
    assert (await build({"shop/a.ini": "two"})).code["app/shop/a.ini.default"] == "two"


async def test_dependencies_that_repeat_the_requirements_need_no_container(build):
    setup = SETUP.format("install_requires=read('requirements.txt')")
    assert (await build({"setup.py": setup, "requirements.txt": "plain\n-e ."})).installed == {"plain-1"}


async def test_the_backend_gets_its_requirements_but_no_secrets(build, runs):
    image = await build(own_backend("shop", "tool<2") | {"tools": "plain", ".env": "A=1"})
    assert ["plain.py" in names for names in runs] == [False, True]
    assert ".env" not in runs[1]
    assert image.installed == {"tool-1"}
    assert (await build({"needs": "tool"})).installed == {"tool-2"}
    assert len(runs) == 3


@pytest.mark.parametrize(
    "files",
    [
        {"requirements.txt": "-r more/base.txt", "more/base.txt": "-e part[more]"},
        {"pyproject.toml": PROJECT.format('"part[more]"') + '[tool.uv.sources]\npart = {path = "part"}'},
        {
            "pyproject.toml": PROJECT.format('"part[more]"')
            + '[tool.uv]\nsources.part.workspace = true\nworkspace.members = ["part"]'
        },
        own_backend("shop", "part[more] @ file:///app/part"),
    ],
)
async def test_a_local_dependency_is_built_only_in_the_container(build, runs, files):
    part = own_backend("part", 'tool<2\nplain; extra == "more"\nmissing; extra == "other"', "part")
    part["part/backend.py"] += "assert '/container/' in os.getcwd()\n"
    image = await build(files | part | {"part/part/de.po": "eins"})
    assert image.installed == {"tool-1", "plain-1"}
    assert image.code["app/part/part/de.mo"] == "EINS"


async def test_a_failing_backend_fails_the_build(build, runs):
    with pytest.raises(BuildError, match=r"backend failed: ZeroDivisionError.*\n.*--no-backend"):
        await build(own_backend("shop") | {"backend.py": "1 / 0", "requirements.txt": "plain"})
    assert (await build(settings={"backend": False})).installed == {"plain-1"}


@pytest.mark.parametrize(
    "files",
    [
        {
            "pyproject.toml": PROJECT.format("")
            + '[build-system]\nrequires = ["hatchling"]\nbuild-backend = "hatchling.build"'
        },
        {"pyproject.toml": PROJECT.format(""), "setup.py": "import setuptools\nsetuptools.setup()"},
        {"pyproject.toml": '[project]\nname = "a"\nversion = "1"\ndynamic = ["dependencies"]', "requirements.txt": ""},
        {"requirements.txt": "-e .", "setup.py": "create_tables()", "setup.cfg": "[flake8]"},
        {"requirements.txt": "", "setup.py": SETUP.format("")},
    ],
)
async def test_a_project_that_its_files_describe_keeps_its_image(build, runs, files):
    assert (await build(files)).digest == (await build(settings={"backend": False})).digest
    assert not runs


@pytest.mark.parametrize(
    "files",
    [
        {"setup.py": SETUP.format("install_requires=['plain'], entry_points={'console_scripts': ['go=a:b']}")},
        {
            "setup.cfg": "[metadata]\nname = shop\nversion = attr: a.V\n[options]\ninstall_requires =\n  plain\n"
            "[options.entry_points]\nconsole_scripts =\n  go = a:b",
            "requirements.txt": ".",
        },
        {
            "pyproject.toml": '[project]\nname = "a"\ndynamic = ["version"]\ndependencies = ["plain"]\nscripts.go = "a:b"'
        },
    ],
)
async def test_literal_metadata_needs_no_container(build, reported, files):
    image = await build(files)
    assert image.installed == {"plain-1"}
    assert "venv/bin/go" in image.code
    assert any("is installed without its build backend" in line for line in reported)


@pytest.mark.parametrize(
    ("files", "lacking"),
    [
        ({"setup.py": SETUP.format("install_requires=read()")}, "dependencies"),
        ({"setup.py": SETUP.format("ext_modules=[extension]")}, "generated files"),
        ({"setup.py": SETUP.format("") + "generate()"}, "generated files"),
        ({"pyproject.toml": PROJECT.format("") + "[tool.hatch.build.hooks.custom]"}, "generated files"),
    ],
)
async def test_an_incomplete_image_is_an_error(build, files, lacking):
    with pytest.raises(BuildError, match=f"needs its build backend for its {lacking}: .* needs a container"):
        await build(files)


def test_a_version_comes_from_git(project, monkeypatch):
    def version_after(*arguments):
        subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@b", *arguments], cwd=project, check=True)
        return version_variables(project).get("SETUPTOOLS_SCM_PRETEND_VERSION")

    monkeypatch.setenv("PATH", os.defpath)
    write_files(project, {"pyproject.toml": "[tool.setuptools_scm]"})
    assert version_after("init") is None
    assert version_after("commit", "--allow-empty", "-m", "first").startswith("0.1.dev1+g")
    assert version_after("tag", "v1.19") == "1.19"
    assert version_after("commit", "--allow-empty", "-m", "second").startswith("1.20.dev1+g")
    assert version_after("tag", "shop-2.0rc1") == "2.0rc1"
    monkeypatch.setenv("SETUPTOOLS_SCM_PRETEND_VERSION", "5")
    assert version_after("status") == "5"
