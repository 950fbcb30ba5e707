"""Compares `windlass run` with `sbatch` on a real Slurm. docs/python/run.md has the results."""
