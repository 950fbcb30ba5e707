"""`/apis/windlass.dev/v1/manifests`: apply or delete whole manifest files in one request.

The endpoint stores nothing and has no rights of its own. It parses the files, then sends one ordinary request per
object back into the application as the caller. Each object is therefore authorized, limited, admitted
and counted as if the caller had sent it. Only its warnings about closed ports come from the server's cache of Nodes.

Deletion uses the reverse order of applying, and includes dependents. A Namespace that has only a name needs no write
permission if it exists.
"""
