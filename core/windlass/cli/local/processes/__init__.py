"""The background processes of a cluster on this machine.

A supervisor is the parent of them all. It restarts those that exit or hang, and rotates their logs. Commands find the
processes through the records in `run/` and stop them directly, so they also work without a supervisor. The processes
outlive the supervisor, and the next one adopts them. A shell starts that one after a crash.

The back-off is 1 to 30 seconds. A process is killed, after its stacks are logged, if its event loop has not run for 60
seconds, or 20 minutes while it waits for a disk.
"""
