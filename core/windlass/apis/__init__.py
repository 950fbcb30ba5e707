"""The schemas and strategies of the essential kinds, and the names of all built-in resources."""
