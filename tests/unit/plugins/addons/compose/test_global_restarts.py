"""A global service cannot run once, so a file that requires that is rejected."""

import pytest

from tests.support.compose import model_of, of_kind
from windlass_compose.markers import EDITION
from windlass_compose.translation import translate
from windlass_compose.translation.inputs import Deployed, Edition, Facts, TranslationError

GLOBAL = {"mode": "global"}


def daemon_set(deployed=(), **service):
    model = model_of({"services": {"agent": {"image": "a", "deploy": GLOBAL, **service}}})
    return of_kind(translate(model, facts=Facts(Deployed(workloads=deployed))), "DaemonSet")["agent"]


@pytest.mark.parametrize("keys", [{"restart": "no"}, {"deploy": GLOBAL | {"restart_policy": {"condition": "none"}}}])
def test_a_global_service_that_must_not_restart_is_rejected(keys):
    with pytest.raises(TranslationError, match="remove that mode to run it once"):
        daemon_set(**keys)


def test_one_that_an_earlier_release_has_deployed_stays_until_it_changes():
    deployed = daemon_set()
    deployed["metadata"]["annotations"][EDITION] = str(Edition.V0_5)
    assert daemon_set([deployed], restart="no")["spec"] == deployed["spec"]
    with pytest.raises(TranslationError, match="remove that mode"):
        daemon_set([deployed], restart="no", image="b")
