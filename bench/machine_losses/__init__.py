"""The parts of `machine_loss.py`: a `trial` applies `faults` to the machines of a rig, and checks the `workloads`."""
