"""What a pod can do with an image besides running it by name: inspect it, and keep it when its tag moves."""
