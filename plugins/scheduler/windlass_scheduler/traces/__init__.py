"""The inputs of `windlass replay`.

`loading` reads files with the registered formats and merges them into one Workload. `objects` turns its nodes and
tasks into what the scheduler sees. The other modules are the built-in formats and the recorder.
"""
