"""What the commands for objects of any kind share: their options, kubectl's way to name objects, and output formats.

Nothing here imports `windlass.client` when it is loaded. Importing aiohttp takes as long as all of `windlass get`, so
reads are blocking, and only commands that write or stream start an event loop.
"""
