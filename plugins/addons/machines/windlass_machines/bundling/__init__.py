"""`windlass bundle`: collect wheels and images on a connected machine, and write them into one file."""
