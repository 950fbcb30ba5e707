"""A volume to which the pods of several nodes write."""

import pytest

from tests.support.compose import of_kind, translated
from windlass import WindlassError


def project(**settings):
    web = {"image": "web", "volumes": ["uploads:/uploads"], "deploy": {"replicas": 3}}
    return {"services": {"web": web}, "volumes": {"uploads": {"x-windlass": settings}}}


@pytest.mark.parametrize(("shared", "mode"), [(True, "ReadWriteMany"), (False, "ReadWriteOnce")])
def test_only_a_shared_volume_has_several_writers(shared, mode):
    translation = translated(project(storage_class="files", shared=shared))
    assert of_kind(translation, "PersistentVolumeClaim")["uploads"]["spec"]["accessModes"] == [mode]
    assert any("same volume" in str(warning) for warning in translation.warnings) is not shared
    strategy = of_kind(translation, "Deployment")["web"]["spec"]["strategy"]
    assert (strategy.get("type") == "Recreate") is not shared


def test_a_shared_volume_needs_a_class():
    with pytest.raises(WindlassError, match="also set `storage_class`"):
        translated(project(shared=True))
