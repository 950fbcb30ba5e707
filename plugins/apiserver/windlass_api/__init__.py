"""The API server's features: CRDs, webhooks, aggregation, subresources, quota, Service addresses and flow control."""
