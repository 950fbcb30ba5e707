"""A run's working directory: what it starts with, and how its changes reach the user's.

A local file is replaced or deleted only if the run started with it or has delivered it, and it has not changed since.
What was sent and delivered is recorded on the user's machine, since other users of the namespace can change the Job.
"""
