"""Builds the image for a command line, as `windlass run` does: finds its code, and names the data that is left out."""
