"""What webhooks and policies share: matching a write, and the variables of their expressions."""
