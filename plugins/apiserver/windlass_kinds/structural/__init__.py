"""Validation and defaults for the structural schemas of CRDs. Pure. See also `windlass.apimachinery.structural`.

`validation` checks values, with the help of `formats` and `patterns`. `defaults` fills in stored objects. CEL rules are
in `cel.rules`.
"""
