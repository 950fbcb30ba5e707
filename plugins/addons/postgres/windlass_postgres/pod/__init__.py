"""Scripts that run in an instance's pod. They use the image's Python, 3.11 or later, and only its standard library."""
