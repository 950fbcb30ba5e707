"""The table of hooks and misbehaviours, which `tests/integration/core/plugin/test_containment.py` runs.

A row is `async def row(cell)`, registered with `@row(hook)`. It loads a plugin whose code calls `cell.misbehave` or
`cell.misbehave_async`, makes Windlass call that code, and asserts that unrelated work continues or that access is
denied. `cell.expect_named` asserts that the plugin is named. The loop runs in the main thread, as in the real processes.
"""
