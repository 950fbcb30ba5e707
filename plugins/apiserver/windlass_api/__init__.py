"""The API server's features: subresources, virtual resources, quota, Service addresses and flow control."""
