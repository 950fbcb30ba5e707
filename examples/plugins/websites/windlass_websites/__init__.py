"""The kind Website and its controller."""

from windlass import Resource
from windlass_websites.objects import Website

RESOURCE = Resource[Website]("example.org", "v1", "websites")
