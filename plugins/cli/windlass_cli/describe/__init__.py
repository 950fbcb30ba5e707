"""Describes an object of any kind.

There is no describer for each kind, so plugins' kinds and new fields need no code: `outline` lays out any JSON, and
`sections` only rearranges the few things that are hard to read as they are stored.
"""
