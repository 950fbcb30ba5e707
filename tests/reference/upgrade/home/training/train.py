"""Usage: train.py NAME [FILE]. Writes a checkpoint in its working directory, and a result after FILE has appeared."""

import sys
import time
from pathlib import Path

name, *awaited = sys.argv[1:]
checkpoint = Path(f"{name}.checkpoint")
checkpoint.write_text("started\n")
print(f"{name} started", flush=True)
while not all(Path(path).exists() for path in awaited):
    time.sleep(0.2)
checkpoint.write_text(checkpoint.read_text() + "done\n")
Path("results", name).write_text(f"result of {name}\n")
print(f"{name} done")
