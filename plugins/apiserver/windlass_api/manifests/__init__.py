"""`/apis/windlass.dev/v1/manifests`: apply or delete whole manifest files in one request.

The endpoint has no rights of its own. It parses the files, then sends ordinary requests for each object back into the
application as the caller. Each object is therefore authorized, limited, admitted and counted as if the caller had sent
it. Only its warnings about closed ports come from the server's cache of Nodes.

`windlass_api.releases` has the handlers, and makes an apply all or nothing. Deletion uses the reverse order of
applying, and includes dependents. A Namespace that has only a name needs no write permission if it exists.
"""
