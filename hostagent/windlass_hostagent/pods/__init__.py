"""Runs the pods of a node. Paths are relative to `windlass_hostagent`.

1. Each pod has one worker (`pods/worker.py`). It observes what is running (`pods/observer.py`), plans
   (`pods/plan.py`), acts (`pods/steps/`: sandbox, network, volumes, images, containers, lifecycle hooks) and reports
   the status. `pods/restart.py` has the back-off of a crashing container, and `pods/options.py` its maximum.
2. One table runs all probes (`pods/probes/`). Every way of terminating a pod goes through
   `pods/steps/termination.py`.
3. A restarted agent finds its sandboxes and containers by their labels. `pods/history.py` records on disk what must
   not run again.
4. `devices/manager.py` records a pod's devices on disk before its container is created. `pods/listeners.py` derives
   container events from what the workers observe, and delivers them in one thread per listener.
5. A worker sees its pod with the resources that the node has allocated, which `pods/resize/` changes.
"""
