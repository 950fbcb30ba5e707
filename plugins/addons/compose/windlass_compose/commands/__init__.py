"""`windlass compose`: Docker Compose's commands, on top of the manifest format.

`group` reads the global options into a `Target`. `deployment` applies some of the project's services, and `waiting`
decides when Compose would return. As in Compose, progress goes to standard error, and only results to standard output.
"""
