"""The built-in plugin `windlass-api-connections`: the subresources that connect to nodes and pods."""

from windlass_kinds.registration import hook, part

# Each subresource is registered by its name, so that it can be disabled alone.
register_api_resources = hook(
    part("log", "windlass_api.connections.endpoints:log", "pods/log"),
    part("exec", "windlass_api.connections.endpoints:execute", "pods/exec"),
    part("attach", "windlass_api.connections.endpoints:attach", "pods/attach"),
    part("portforward", "windlass_api.connections.endpoints:port_forward", "pods/portforward"),
    part("proxy", "windlass_api.connections.endpoints:proxy", "pods/proxy, services/proxy and nodes/proxy"),
    part("sockets", "windlass_api.connections.endpoints:sockets", "pods/sockets"),
)
