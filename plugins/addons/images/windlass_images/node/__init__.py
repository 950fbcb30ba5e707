"""Gets pushed images into a node's runtime.

The agent downloads with the node's credentials and imports an archive, so the runtime needs no registry, certificate or
setting. A runtime skips the layers that it has already unpacked, so the archive has empty files in their place.

For the same reason, a configuration could claim the layers of another tenant's image. So each layer is checked against
the configuration, and is left out only if an image of the same namespace has it.
"""
