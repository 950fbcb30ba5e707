"""Register the kind APIService, and the forwarding of the group versions that it assigns to other servers."""

from windlass_kinds.registration import hook, kinds_hook, part

windlass_requires = ("windlass-kinds",)
NAME = "api-aggregation"
KIND = "kinds/APIService"
REQUIRES = (KIND, f"kind_sources/{NAME}")
AGGREGATION = "windlass_api.aggregation.aggregation:aggregation_of"

register_kinds = kinds_hook("windlass_kinds.apiregistration.v1")
register_kind_sources = hook(part(NAME, AGGREGATION, "lists the group versions of APIServices", requires=(KIND,)))
# Forwarding comes last, so that all other middleware sees the requests.
register_middleware = hook(part(NAME, AGGREGATION, "forwards to aggregated API servers", REQUIRES), trylast=True)
register_server_controllers = hook(
    part("apiservices", "windlass_api.aggregation.api_services:build", "checks aggregated API servers", REQUIRES)
)
