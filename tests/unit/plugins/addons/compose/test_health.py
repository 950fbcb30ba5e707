"""Waiting for the health of a service that has no health check."""

import pytest

from tests.support.compose import model_of, of_kind
from windlass_compose.translation import translate
from windlass_compose.translation.inputs import Deployed, Facts, ImageFacts, TranslationError

IMAGES = {"db": ImageFacts(image="db:1", id="db")}


def waiting(**dependency):
    web = {"image": "web:1", "depends_on": {"db": {"condition": "service_healthy", **dependency}}}
    return model_of({"services": {"db": {"image": "db:1"}, "web": web}})


def test_a_new_dependency_without_a_check_is_rejected():
    with pytest.raises(TranslationError, match=r"services\.web\.depends_on: db has no health check"):
        translate(waiting(), facts=Facts(images=IMAGES))
    assert translate(waiting(required=False), facts=Facts(images=IMAGES)).manifests


def test_a_deployed_dependency_without_a_check_only_causes_a_warning():
    deployed = Deployed(list(of_kind(translate(waiting()), "Deployment").values()))
    translation = translate(waiting(), facts=Facts(deployed=deployed, images=IMAGES))
    assert any("an open port counts" in warning for warning in translation.warnings)
