"""Makes the writes that only this node has visible, and keeps their pods from ending as if they were stored.

A program can ignore a failed `close`, so a driver with a write cache may have files that the server lacks. The claim's
status is the one place that reports them: each node keeps one condition there (`condition`, `publisher`).

`tracker` polls each such volume from its first staging until it is unused and nothing is left. Its record on disk
outlives the volume's pods, because files that were set aside do. `pod_end` decides what that means for one pod.
"""
