"""The boundary around plugins' code, in every process.

A plugin can raise, call `sys.exit`, leak a `CancelledError`, take too long, or block the event loop. Each must cost
only the object, request or driver that the call was for, and must be reported under the plugin's name. So Windlass
calls a plugin only inside `Boundary.guard`:

    with boundary.guard("authorize"):
        decision = authorizer.authorize(attributes, reader)

Three things hold for the caller:

- It gets a result, an `Exception`, or a cancellation that was really requested. `windlass.aio.escapes` tells which.
- An unexpected exception has been logged, counted and recorded, and is replaced by one that names the plugin.
- Nothing is swallowed. The caller decides whether to retry, to skip the plugin or, for access checks, to deny.

`calls` has the guard, and `failures` the record that PluginReports publish. A plugin's code also runs outside the call
that Windlass made: in tasks that it creates (`tasks`), and in callbacks that it gives to informers and work queues.
Those find their plugin in the context variable `CURRENT_CALL`. `interrupting` ends a call that blocks the event loop,
and `threads` keeps one that blocks a thread from starving other plugins.

`windlass.plugin.isolation` applies the guard to each type of registration, and adds threads and child processes.
"""
