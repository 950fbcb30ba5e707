"""The kind Website and its controller."""

from windlass import Resource

RESOURCE = Resource("example.org", "v1", "websites")
