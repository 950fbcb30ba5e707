"""The controllers of Kubernetes' kinds, one per package. Most have a pure `plan.py` and a thin loop in `controller.py`.

The garbage collector and the namespace controller work on any kind, and are in `windlass.controllers`.
"""
