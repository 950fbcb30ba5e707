"""The providers that come with the extension. They use only what `windlass_pools` offers to third parties.

Each is a plugin of its own, so that an administrator can block it: `command_plugin` and `ec2_plugin`. Every process
loads those two modules, and only a manager whose pools select a provider imports `command` or `ec2`.
"""
