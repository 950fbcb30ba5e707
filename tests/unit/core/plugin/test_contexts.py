"""Builders get a context with their plugin's settings and the services of the process."""

from pathlib import Path

import pytest

from windlass import DriverContext, StoreContext
from windlass.config import PluginsConfig
from windlass.errors import PluginError
from windlass.plugin import hookspecs
from windlass.plugin.building import CONTEXTS, context_for
from windlass.plugin.introspection import REGISTERING_HOOKS
from windlass.plugin.loading.manager import PluginManager
from windlass.signatures import signature_of

SECTION = {"state_dir": "mine", "colour": "red"}
SERVICES = {"node_name": "n1", "state_dir": "/data"}
PLUGIN = """
    import marshmallow
    from windlass import NodeContext

    class Section(marshmallow.Schema):
        state_dir = marshmallow.fields.String()
        colour = marshmallow.fields.String()

    class Typed:
        def __init__(self, context: NodeContext):
            self.sources = (context.config["state_dir"], str(context.state_dir), context.node_name)

    class Untyped:
        def __init__(self, context):
            self.sources = (context.config["state_dir"], str(context.state_dir), context.node_name)

    @hookimpl
    def register_config_schema():
        return {"section": "mine", "schema": Section}

    @hookimpl
    def register_volume_drivers():
        return [DriverRegistration("typed", Typed), DriverRegistration("untyped", Untyped)]
"""


def loaded(entry_point, **section):
    plugins = PluginManager(PluginsConfig(config={"mine": section}, deadline_seconds=60), probes_imports=False)
    plugins.load([entry_point])
    return plugins


@pytest.mark.parametrize("isolate", [False, True])
async def test_a_setting_does_not_collide_with_a_service(make_plugin, isolate):
    plugins = loaded(make_plugin("mine", PLUGIN), **SECTION, isolate=isolate)
    drivers = plugins.build_all(hookspecs.register_volume_drivers, SERVICES)
    for driver in drivers.values() if isolate else ():
        await driver.end()
    assert drivers["typed"].sources == drivers["untyped"].sources == ("mine", "/data", "n1")
    assert plugins.problems() == []


def test_a_value_that_is_no_service_overrides_a_setting():
    context = context_for("register_runtimes", SECTION, {**SERVICES, "colour": "blue"})
    assert (context.config, context.state_dir) == ({"state_dir": "mine", "colour": "blue"}, Path("/data"))


def test_a_test_can_leave_out_the_services_that_it_does_not_need():
    context = StoreContext.of({"size": 1, "url": "mine://"})
    assert vars(context) == {"config": {"size": 1}, "url": "mine://", "data_dir": None, "workers": 1}
    assert StoreContext.of(context) is context


def test_a_typed_class_is_checked_before_it_is_built(make_plugin):
    body = PLUGIN.replace("class Untyped:", "    async def node_unpublish_volume(self): ...\n    class Untyped:")
    with pytest.raises(PluginError, match=r"Typed has node_unpublish_volume\(self\)"):
        loaded(make_plugin("mine", body)).drivers(hookspecs.register_volume_drivers)


@pytest.mark.parametrize(
    "hook", [one for one in REGISTERING_HOOKS if "DriverRegistration" in str(signature_of(one).return_annotation)]
)
def test_a_hook_names_the_context_that_it_passes(hook):
    assert f"`{CONTEXTS.get(hook.__name__, DriverContext).__name__}`" in hook.__doc__
