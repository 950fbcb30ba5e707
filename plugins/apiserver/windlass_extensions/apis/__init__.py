"""The kinds that configure webhooks, policies, CRDs and aggregation."""
