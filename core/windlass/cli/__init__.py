"""The `windlass` command: its entry point, core's own commands, and what all commands share.

`main.py` finds a command among core's (`own_commands.py`, implemented in `commands/`) and the plugins'
(`plugin_commands.py`). Commands such as `logs` and `rollout` are in `windlass_cli`, and those for nodes and machines,
such as `join`, in `windlass_cluster`.

Imports take most of the time of a short command. So a command is registered with its summary and the name of its
module, which is imported only when it runs. `overview.py` prints `--help` from those registrations alone.

The entry point handles three things for every command, so that none can forget them:

- `terminal.py` escapes control characters, because much of the output is text that nodes and tenants wrote.
- `disconnects.py` lets a command that is registered with `finishes` complete its change after its terminal has gone.
- `short_writes.py` keeps unbuffered output from being cut off.

A command that is a client of the API finds its cluster through `connection.py`, and takes its options, object names and
output formats from `toolkit/`. `local/` instead manages the data directory and the processes of this machine. Scripts
parse the output and test the exit codes, so what the last release's manual shows of them must keep working.
"""
