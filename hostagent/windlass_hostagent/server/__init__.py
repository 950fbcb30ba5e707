"""The agent's HTTPS server: logs, exec, attach, port-forward, stats and images.

Users reach it through the API server, which authorizes them and forwards the request. Most paths can run a command or
reveal data, so they accept only the API server's certificate. `access.py` has that rule and its exceptions.

`https.py` runs uvicorn in the agent's event loop, and `app.py` has the routes. `streams.py` has those that upgrade to a
WebSocket, which `remote_command.py` and `port_forward.py` then serve.

The server shares its process with the pods' workers, so a request must not endanger them:

- Names in a URL only select among the runtime's labels, and never become a file's path (`lookup.py`).
- A request queries the runtime about its own pod only, so a container that hangs delays no other.
- A stream is read only as fast as the other side accepts it, so a slow client cannot fill the agent's memory.
- A response ends when its client disconnects (`disconnect.py`). A followed log would otherwise last as long as its
  container.
"""
