"""Upgrades from the previous release, and older versions of kubectl."""
