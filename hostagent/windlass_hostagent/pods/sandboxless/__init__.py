"""The workers of pods that run nothing: one holds volumes, and one inspects images."""
