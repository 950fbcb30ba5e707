"""Leaves out the tests of a conformance suite that can never apply to a driver, so that a skip always means something."""

from windlass.testing.conformance.runtime_devices import RuntimeDevicesConformance
from windlass.testing.conformance.runtime_features import RuntimeFeaturesConformance
from windlass.testing.conformance.runtime_images import RuntimeImagesConformance
from windlass.testing.conformance.runtime_layers import RuntimeLayersConformance
from windlass.testing.conformance.runtime_security import RuntimeSecurityConformance


def own_tests(*suites):
    """Return the names of the tests that the classes themselves define."""
    return [name for suite in suites for name in vars(suite) if name.startswith("test_")]


OF_KEPT_LAYERS = own_tests(RuntimeLayersConformance)
OF_CONFINEMENT = OF_KEPT_LAYERS + own_tests(
    RuntimeSecurityConformance, RuntimeImagesConformance, RuntimeFeaturesConformance, RuntimeDevicesConformance
)
OF_PERSISTENT_VOLUMES = ["test_what_is_written_stays_for_the_next_pod"]


def without(*names):
    """Return a class decorator that keeps pytest from collecting these inherited tests."""

    def decorate(subject):
        for name in names:
            assert hasattr(subject, name), f"{subject.__name__} has no {name}"
            setattr(subject, name, None)
        return subject

    return decorate
