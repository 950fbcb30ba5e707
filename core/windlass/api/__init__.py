"""The HTTP layer: one generic Falcon handler for every kind. The registry makes all decisions about objects.

No kind has a route. Kinds appear while the server runs, as with a CRD, so every path that no other route serves goes to
one sink, which looks the kind up. `windlass.apiserver.app` assembles these parts:

1. `filters/` is the middleware. It derives the resource and the verb from the request line, so that a request is
   authenticated and authorized before a handler reads its body.
2. `resources/handler.py` turns the request into a call of `windlass.registry`, and `resources/watch.py` streams
   changes. `resources/endpoints.py` has the resources and subresources that plugins serve with handlers of their own.
3. `http/` has the requests and responses that all of them use.

`discovery/` and `health.py` serve the documents and the probes. Liveness does not depend on the store, because a
restart would not repair it.

All requests share one event loop, so a handler must not block. Responses follow kube-apiserver's, because clients
depend on their codes and messages. `resources/handler.py` lists where it differs.
"""
