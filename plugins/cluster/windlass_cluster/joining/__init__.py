"""What a cluster passes to a machine that joins it."""
