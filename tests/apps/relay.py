"""Counts the bytes that a client sends to a TCP server."""

import select
import socket
import socketserver
import threading
from contextlib import contextmanager, suppress


class _Forwarder(socketserver.BaseRequestHandler):
    def handle(self):
        with suppress(OSError), socket.create_connection(self.server.target) as upstream:
            while True:
                (source, *_), _, _ = select.select([self.request, upstream], [], [])
                if not (data := source.recv(65536)):
                    return
                if source is upstream:
                    self.request.sendall(data)
                else:
                    self.server.sent_sizes.append(len(data))
                    upstream.sendall(data)


@contextmanager
def counting_relay(target):
    """Yield a port of the loopback address that leads to `target`, and a list that grows by the size of what is sent."""
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), _Forwarder) as server:
        server.target = target
        server.sent_sizes = []
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server.server_address[1], server.sent_sizes
        finally:
            server.shutdown()
