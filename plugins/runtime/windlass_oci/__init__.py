"""The image formats and the registry client. A library without a plugin, shared by the runtimes and `windlass_images`."""
