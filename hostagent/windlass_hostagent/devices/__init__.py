"""The node's devices.

`inventory` has what the drivers report, `manager` decides which pod gets which device, and `checkpoint` stores that.
`brokers` runs the drivers that serve other programs and prepare ResourceClaims. `node/devices.py` has the tasks.
"""
