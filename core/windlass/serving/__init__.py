"""The HTTP and WebSocket protocol classes below ASGI, shared by the API server and the host agent.

These modules do what an ASGI application cannot, because it sees a connection only once a request has arrived:

- A client uses resources before it is authenticated. `acceptor.py` therefore accepts connections itself, and `links.py`
  limits them. At the limit, the owner with the most connections loses one, so that no client can lock out the others.
- Authentication needs the client's certificate, which uvicorn does not expose. `http.py` and `websocket_protocol.py`
  add it. They depend on uvicorn's internals, so its version is pinned.
- A watch or a shell can outlive the keys that authenticated it. `distrust.py` ends such connections.
- A restart would refuse connections. `handover.py` keeps the listening sockets open in a *keeper*, so clients wait
  instead.
- TLS takes most of a connection's memory. `same_process.py` omits it for a client in the server's own process.

`server.py` combines the first two into a uvicorn server. `websocket.py` and `spdy/` carry exec and port-forward.
`websocket.py` does not read ahead, so a slow reader slows the sender down instead of filling the server's memory.
"""
