"""Usage: train.py NAME [FILE]. Writes a result, after FILE has appeared."""

import sys
import time
from pathlib import Path

name, *awaited = sys.argv[1:]
print(f"{name} started", flush=True)
while not all(Path(path).exists() for path in awaited):
    time.sleep(0.2)
Path("results", name).write_text(f"result of {name}\n")
print(f"{name} done")
