"""The child process that performs one operation on a share. It imports only the standard library, to start quickly."""
