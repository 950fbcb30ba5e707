"""How a client reaches the API server, and as whom: the parts of a kubeconfig that go beyond a URL and a token.

Importing aiohttp takes longer than a whole short command, so no module here imports it. Commands have a transport of
their own, `light.py`, which speaks `http1.py` and `websocket.py` over `wire.py`.
"""
