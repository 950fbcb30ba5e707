"""The essential controllers, which delete dependents and the content of Namespaces, and what all controllers share."""
