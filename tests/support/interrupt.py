"""Run a `windlass` command that interrupts itself just before one of its steps.

python interrupt.py MODULE:FUNCTION HOW ARGUMENT...

FUNCTION may be `Class.method`. HOW is `error`, `pause`, or the name of a signal.
"""

import os
import pkgutil
import signal
import sys

from windlass.cli.main import main
from windlass.errors import WindlassError

MESSAGE = "interrupting the command"


def interrupt(step, how):
    def interrupted(*_, **__):
        print(MESSAGE, file=sys.stderr, flush=True)
        if how == "pause":
            signal.pause()
        elif how != "error":
            os.kill(os.getpid(), signal.Signals[how])
        raise WindlassError(f"{step} has failed")

    module, _, name = step.partition(":")
    owner, _, attribute = name.rpartition(".")
    setattr(pkgutil.resolve_name(f"{module}:{owner}"), attribute, interrupted)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell in the background has it ignored
    interrupt(sys.argv.pop(1), sys.argv.pop(1))
    main()
