"""The chain of admission plugins. The built-in ones are in `windlass_admission` and `windlass_api`."""
