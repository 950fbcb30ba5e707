"""Automation scripts, written from the previous release's manual, on that release and on today's code."""
