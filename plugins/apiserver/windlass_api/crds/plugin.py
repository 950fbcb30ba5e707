"""Register the kind CustomResourceDefinition, and the kinds that its objects declare."""

from windlass_kinds.registration import hook, kinds_hook, part

windlass_requires = ("windlass-kinds",)
KIND = "kinds/CustomResourceDefinition"

register_kinds = kinds_hook("windlass_kinds.apiextensions.v1")
register_kind_sources = hook(
    part("crds", "windlass_api.crds.custom_kinds:build", "serves the kinds that CRDs declare", (KIND,))
)
register_server_controllers = hook(
    part(
        "crds",
        "windlass_api.crds.controller:build",
        "establishes and finalizes CRDs",
        requires=(KIND, "kind_sources/crds"),
    )
)
