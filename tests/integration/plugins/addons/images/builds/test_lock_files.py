"""Which file gives the dependencies, and the lock files that other tools export."""

import hashlib
import json
import os
import sys
from pathlib import Path

import pytest

from tests.support.needs import unavailable
from tests.support.python_images import PROJECT, SITE_PACKAGES, uv, write_files
from windlass_images.building.errors import BuildError

EXPORTERS = Path(sys.prefix, "exporters")
PART = {"libs/part/pyproject.toml": '[project]\nname = "part"\nversion = "1"\n', "libs/part/part.py": ""}


def lock_files(lock, digest, wanted="tool"):
    """Return a project whose lock has tool 1, a local package, and `plain` for development."""
    hashes = f'files = [{{file = "tool-1-py3-none-any.whl", hash = "sha256:{digest}"}}]'
    if lock == "Pipfile.lock":
        default = {
            "tool": {"version": "==1", "hashes": [f"sha256:{digest}"]},
            "part": {"path": "./libs/part", "editable": True},
        }
        content = {"_meta": {"sources": []}, "default": default, "develop": {"plain": {"version": "==1"}}}
        return PART | {"Pipfile": f'[packages]\n{wanted} = "*"\n', lock: json.dumps(content)}
    main, source = (
        ("default", 'path = "./libs/part"')
        if lock == "pdm.lock"
        else ("main", 'source = {type = "directory", url = "libs/part"}')
    )
    common = 'version = "1"\noptional = false\npython-versions = "*"'
    packages = (("tool", main, hashes), ("plain", "dev", "files = []"), ("part", main, f"files = []\n{source}"))
    text = "".join(
        f'[[package]]\nname = "{name}"\n{common}\ngroups = ["{group}"]\n{more}\n' for name, group, more in packages
    )
    if lock == "pdm.lock":
        text += '[metadata]\ngroups = ["default", "dev"]\nstrategy = ["inherit_metadata"]\nlock_version = "4.5.0"\n'
        text += 'content_hash = "sha256:0"\ntargets = [{requires_python = ">=3.12"}]\n'
        pyproject = PROJECT.format(f'"{wanted}", "part @ file:///${{PROJECT_ROOT}}/libs/part"').replace("3.11", "3.12")
        return PART | {"pyproject.toml": f'{pyproject}[dependency-groups]\ndev = ["plain"]\n', lock: text}
    relevant = {"dependencies": {"python": "^3.12", "tool": "*", "part": {"path": "libs/part"}}}
    relevant |= dict.fromkeys(("source", "extras", "dev-dependencies")) | {
        "group": {"dev": {"dependencies": {"plain": "*"}}}
    }
    content_hash = hashlib.sha256(json.dumps(relevant, sort_keys=True).encode()).hexdigest()
    text += f'[metadata]\nlock-version = "2.1"\npython-versions = "^3.12"\ncontent-hash = "{content_hash}"\n'
    pyproject = '[tool.poetry]\npackage-mode = false\ngroup.dev.dependencies.plain = "*"\n'
    pyproject += f'dependencies = {{python = "^3.12", {wanted} = "*", part = {{path = "libs/part"}}}}\n'
    return PART | {"pyproject.toml": pyproject, lock: text}


@pytest.fixture
def digest(wheels):
    return hashlib.sha256((wheels / "tool-1-py3-none-any.whl").read_bytes()).hexdigest()


@pytest.mark.long
@pytest.mark.parametrize("lock", ["poetry.lock", "pdm.lock", "Pipfile.lock"])
async def test_a_tools_own_exporter_decides_the_versions(build, project, digest, monkeypatch, lock):
    if not EXPORTERS.is_dir():
        unavailable("needs the exporters that `make setup-long` downloads")
    monkeypatch.setenv("UV_FIND_LINKS", str(EXPORTERS))
    monkeypatch.setenv("PATH", os.defpath)
    files = lock_files(lock, digest)
    image = await build(files)
    assert image.installed == {"tool-1"}
    assert image.code[f"{SITE_PACKAGES}/_part.pth"] == "/app/libs/part\n"
    assert {path.name for path in project.iterdir()} == {name.partition("/")[0] for name in files}
    if lock != "Pipfile.lock":
        assert (await build(settings={"groups": ["dev"]})).installed == {"tool-1", "plain-1"}
    with pytest.raises(BuildError, match=r"out of date|changed significantly"):
        await build(lock_files(lock, digest, wanted="plain"))
    if lock == "pdm.lock":  # the other exporters write the hashes themselves
        with pytest.raises(BuildError, match="Hash mismatch"):
            await build(lock_files(lock, "0" * 64))


async def test_an_export_is_verified_by_its_hashes(build, digest, tmp_path, monkeypatch):
    write_files(tmp_path, {"bin/poetry": "#!/bin/sh\nread -r line <poetry.lock; echo $line"})
    (tmp_path / "bin/poetry").chmod(0o755)
    with pytest.raises(
        BuildError, match=r"(?s)cannot read .*poetry\.lock with `poetry export.*export it to requirements"
    ):
        await build({"poetry.lock": f"tool==1 --hash=sha256:{digest}"})
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    # Poetry's own table can overrule the standard one.
    assert (await build({"pyproject.toml": PROJECT.format('"tool>1"')})).installed == {"tool-1"}
    with pytest.raises(BuildError, match="Hash mismatch"):
        await build({"poetry.lock": f"tool==2 --hash=sha256:{digest}"})
    write_files(tmp_path, {"bin/poetry": "#!/bin/sh\necho the lock is stale >&2; exit 1"})
    with pytest.raises(BuildError, match="the lock is stale"):
        await build()


@pytest.mark.parametrize("lock", ["poetry.lock", "pdm.lock", "Pipfile.lock", "pylock.prod.toml", "pixi.lock"])
async def test_a_lock_that_is_not_read_is_named(build, reported, lock):
    await build({"requirements.txt": "", lock: ""})
    assert any(f"{lock} is not read; the dependencies come from requirements.txt" in line for line in reported)


async def test_a_lock_is_not_passed_over_for_unpinned_dependencies(build):
    with pytest.raises(BuildError, match=r"pylock\.prod\.toml is not read by default; choose a file"):
        await build({"pyproject.toml": PROJECT.format('"tool"'), "pylock.prod.toml": ""})


@pytest.mark.parametrize("is_locked", [False, True])
async def test_extras_and_groups_are_installed_on_request(build, project, is_locked):
    optional = 'optional-dependencies.web = ["tool"]\n[dependency-groups]\nprod = ["plain"]\n'
    write_files(project, {"pyproject.toml": PROJECT.format("") + optional})
    if is_locked:
        uv(project, "lock")
    for settings, expected in (({}, set()), ({"extras": ["web"]}, {"tool-2"}), ({"groups": ["prod"]}, {"plain-1"})):
        assert (await build(settings=settings)).installed == expected
    with pytest.raises(BuildError, match="typo"):
        await build(settings={"extras": ["typo"]})
    with pytest.raises(BuildError, match="do not apply to"):
        await build({"other.txt": ""}, settings={"extras": ["web"], "dependencies": "other.txt"})


async def test_a_chosen_file_includes_those_beside_it(build):
    files = {"requirements/prod.txt": "-r base.txt\nplain", "requirements/base.txt": "tool==1", "requirements.txt": ""}
    pyproject = '[tool.windlass.build]\ndependencies = "requirements/prod.txt"'
    assert (await build(files | {"pyproject.toml": pyproject})).installed == {"tool-1", "plain-1"}
    assert (await build(settings={"dependencies": "requirements/base.txt"})).installed == {"tool-1"}
