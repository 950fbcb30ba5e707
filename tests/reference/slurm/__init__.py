"""Compares `windlass run` with `sbatch` on a real Slurm. docs/reference/runs.md has the results."""
