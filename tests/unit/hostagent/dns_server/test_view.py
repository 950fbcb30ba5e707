"""The view over informers: whose names it says have changed."""

from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, SERVICES
from windlass.client.informer import Informer
from windlass.testing.clock import FakeClock
from windlass_hostagent.dns_server.view import InformerView


def _object(name, version, **labels):
    metadata = {"name": name, "namespace": "shop", "uid": name, "resourceVersion": version, "labels": labels}
    return {"metadata": metadata, "spec": {}}


def test_service_and_slice_events_mark_the_service_as_changed():
    changed = []
    services, slices = (Informer(None, resource, clock=FakeClock()) for resource in (SERVICES, ENDPOINTSLICES))
    InformerView(services, slices, Informer(None, NAMESPACES, clock=FakeClock())).on_change(
        lambda keys: changed.append(set(keys))
    )
    services._set(_object("web", "1"))
    slices._set(_object("web-x", "1", **{"kubernetes.io/service-name": "web"}))
    slices._set(_object("web-x", "2", **{"kubernetes.io/service-name": "db"}))
    slices._set(_object("nobody-s", "1"))
    assert changed == [{("shop", "web")}, {("shop", "web")}, {("shop", "web"), ("shop", "db")}, set()]
