"""Everyday work with applications: `releases`, `rollback`, and the commands that kubectl also has, such as `logs`.

They are clients of the API and import nothing of the server, so they need only a kubeconfig. `get`, `apply` and
`delete` work on any kind, and are in core's `windlass.cli.commands`.

Each command is a module in `commands/`, and `commands/cordon.py` is a short example. It receives a `Scope` from
`windlass.commands`, which has the connection and the namespace. Options and object names come from
`windlass.cli.toolkit`, so that all commands spell them as kubectl does. `toolkit/` adds what is specific to pods and
workloads, and `describe/` and `logs/` are the larger parts of those two commands.

A new command also needs a line in `command_table.py`. `windlass --help` reads that table and imports no command, which
keeps it fast. A command that changes something sets `finishes` there, so that a lost terminal does not stop it halfway.

Other plugins import only `public.py` and `draining.py`.
"""
