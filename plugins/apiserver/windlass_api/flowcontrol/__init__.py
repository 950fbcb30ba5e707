"""API Priority and Fairness: one client cannot lock out the others (`docs/decisions/0015`).

`schemas` assigns a request to a priority level and a flow. `levels` limits what each of them holds. A `ticket` is one
request's part, and `middleware` issues it. `v1` has the kinds that configure this, and `controller` their defaults.
Core shares the event loop's time (`windlass.aio.turns`), and connections and their buffers (`windlass.serving.links`).

Busy levels share CPU time by their shares, and their users equally. If this plugin is blocked, only the limits on
buffers and connections apply, and one client can slow down all others.
"""
