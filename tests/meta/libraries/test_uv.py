"""Builds recognize uv's failures by their wording, because it has no structured errors."""

import pytest

from tests.support.small_wheels import write_sdist, write_wheel
from windlass_images.building.installing.installer import FAILED_BUILD, NO_WHEEL
from windlass_images.building.installing.uv import Uv, UvError


@pytest.fixture
def reports():
    return []


@pytest.fixture
def failure(tmp_path, reports):
    """Return the error of installing `demo` from the temporary directory, in one line."""

    def install(*options):
        uv = Uv(tmp_path, {"UV_NO_INDEX": "1", "UV_CACHE_DIR": str(tmp_path / "cache")}, reports.append)
        with pytest.raises(UvError) as raised:
            uv.run("pip install", "--prefix=prefix", "--find-links=.", *options, "demo")
        return " ".join(str(raised.value).split())

    return install


@pytest.mark.parametrize("build", ["raise SystemExit(1)", "tag = 'py3-none-win_amd64'"])
def test_a_failed_build_names_its_package(failure, reports, tmp_path, build):
    write_sdist(tmp_path, "demo", "1.0", build=build)
    error = failure()
    assert FAILED_BUILD.search(error)[1] == "demo==1.0"
    assert error.startswith(("error: ", "\N{MULTIPLICATION SIGN} "))
    assert [report.split()[0] for report in reports] == ["demo==1.0"]


def test_a_forbidden_build_is_a_missing_wheel(failure, tmp_path):
    write_sdist(tmp_path, "demo", "1.0")
    assert NO_WHEEL.search(failure("--only-binary=demo"))


def test_a_wheel_for_another_platform_is_a_missing_wheel(failure, tmp_path):
    write_wheel(tmp_path, "demo", "1.0", tag="py3-none-win_amd64")
    assert NO_WHEEL.search(failure())


def test_an_unknown_package_is_neither(failure):
    error = failure()
    assert not NO_WHEEL.search(error)
    assert not FAILED_BUILD.search(error)
