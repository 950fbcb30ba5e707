"""The inputs of `loop_stalls.py`. Each is about ten times as large as is usual, or as large as the API allows."""
