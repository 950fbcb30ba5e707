"""What the commands for objects of any kind share: their options, kubectl's way to name objects, and output formats.

Importing asyncio and aiohttp takes longer than all of `windlass get`. So requests are blocking, and only commands that
do several things at once start an event loop, with `Scope.run_light`.
"""
