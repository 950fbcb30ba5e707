"""Certificates from the cluster's CA: signing requests, joins and renewals."""
