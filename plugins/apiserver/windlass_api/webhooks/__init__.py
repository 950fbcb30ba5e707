"""Admission webhooks: servers that are called before a write is stored.

`review` builds requests and parses responses. `caller` makes the HTTPS call. `dispatcher` selects the webhooks for a
write and applies their responses.
"""
