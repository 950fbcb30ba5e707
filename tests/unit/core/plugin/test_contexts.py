"""Builders get a typed context, which is also the dictionary that released builders expect."""

import copy
import json
import pickle
from dataclasses import replace
from pathlib import Path

import orjson
import pytest
import yaml

from windlass import DriverContext, DriverRegistration, NodeContext, StoreContext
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
    import marshmallow, yaml
    from windlass import NodeContext

    class Section(marshmallow.Schema):
        state_dir = marshmallow.fields.String()
        colour = marshmallow.fields.String()

    class Typed:
        def __init__(self, context: NodeContext):
            self.sources = (context.config["state_dir"], str(context.state_dir), context.node_name)

    class Released:
        def __init__(self, config):
            self.sources = (yaml.safe_dump(config),)

    @hookimpl
    def register_config_schema():
        return {"section": "mine", "schema": Section}

    @hookimpl
    def register_volume_drivers():
        return [DriverRegistration("typed", Typed), DriverRegistration("released", Released)]
"""


def loaded(entry_point, **section):
    plugins = PluginManager(PluginsConfig(config={"mine": section}, deadline_seconds=60), probes_imports=False)
    plugins.load([entry_point])
    return plugins


def node_context(hook=hookspecs.register_runtimes):
    return context_for(hook.__name__, SECTION, SERVICES)


@pytest.mark.parametrize("isolate", [False, True])
async def test_a_setting_does_not_collide_with_a_service_and_released_builders_see_no_change(make_plugin, isolate):
    plugins = loaded(make_plugin("mine", PLUGIN), **SECTION, isolate=isolate)
    drivers = plugins.build_all(hookspecs.register_volume_drivers, SERVICES)
    for driver in drivers.values() if isolate else ():
        await driver.end()
    assert drivers["typed"].sources == ("mine", "/data", "n1")
    assert yaml.safe_load(drivers["released"].sources[0]) == SECTION | SERVICES
    assert plugins.problems() == []


@pytest.mark.parametrize(
    "convert",
    [
        copy.copy,
        copy.deepcopy,
        dict.copy,
        lambda config: {**config},
        lambda config: pickle.loads(pickle.dumps(config)),
        lambda config: json.loads(json.dumps(config)),
        lambda config: orjson.loads(orjson.dumps(config)),
        lambda config: yaml.safe_load(repr(config)),
    ],
)
def test_a_context_is_the_released_dictionary(convert):
    assert convert(node_context()) == SECTION | SERVICES


@pytest.mark.parametrize(
    ("hook", "keys"),
    [
        (hookspecs.register_network_drivers, {"node_name": "n1"}),
        (hookspecs.register_policy_drivers, {"node_name": "n1"}),
        (hookspecs.register_service_proxies, {}),
    ],
)
def test_a_new_service_adds_no_key_and_hides_no_setting(hook, keys):
    context = node_context(hook)
    assert (context, context.node_name, context.state_dir) == (SECTION | keys, "n1", Path("/data"))


def typed(context: NodeContext):
    return context


def deferred(context: windlass.NodeContext):  # noqa: F821 - as with an import that only type checkers run
    return context


def quoted(context: "windlass.NodeContext"):  # noqa: F821, UP037
    return context


@pytest.mark.parametrize("build", [typed, deferred, quoted])
def test_a_released_wrapper_can_change_or_copy_what_a_typed_builder_gets(build):
    registration = replace(DriverRegistration("mine", build), description="wrapped")
    changed = node_context()
    changed.update(state_dir="/other", colour="blue")
    for values in (changed, {**changed}):
        context = registration.build(values)
        assert (context.state_dir, context.node_name, context.config) == (Path("/other"), "n1", {"colour": "blue"})


def test_a_released_builder_is_not_wrapped():
    assert DriverRegistration("mine", dict).build is dict


def test_a_test_can_create_a_context_for_either_kind_of_builder():
    context = StoreContext(config={"size": 1}, url="mine://", data_dir=Path("/data"))
    assert context == {"size": 1, "url": "mine://", "data_dir": "/data", "workers": 1}
    assert StoreContext.of(context) is context


def test_a_typed_class_is_checked_before_it_is_built(make_plugin):
    body = PLUGIN.replace("class Released:", "    async def node_unpublish_volume(self): ...\n    class Released:")
    with pytest.raises(PluginError, match=r"Typed has node_unpublish_volume\(self\)"):
        loaded(make_plugin("mine", body)).drivers(hookspecs.register_volume_drivers)


@pytest.mark.parametrize(
    "hook", [one for one in REGISTERING_HOOKS if "DriverRegistration" in str(signature_of(one).return_annotation)]
)
def test_a_hook_names_the_context_that_it_passes(hook):
    assert f"`{CONTEXTS.get(hook.__name__, DriverContext).__name__}`" in hook.__doc__
