"""Service account tokens. The API server signs them, binds them to pods and validates them on every request."""
