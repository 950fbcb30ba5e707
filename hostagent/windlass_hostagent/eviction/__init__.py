"""Ends pods for the node's sake. `manager.py` handles memory, process IDs and pods' own limits, and `disk/` the disks.

Both find their shortages with `thresholds.py`, and report them in one `Pressure` (`pressure.py`).
"""
