"""Compares what reads return: tables, field selectors, and lists at a resourceVersion."""
