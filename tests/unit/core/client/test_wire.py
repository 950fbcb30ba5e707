"""The TLS connections of one thread fail independently."""

import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest

from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.client.access.waiting import Waiter, complete
from windlass.client.access.wire import Wire
from windlass.tls import unverified_context


def test_a_broken_connection_does_not_fail_another(tmp_path):
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(*CertificateAuthority(tmp_path).issue("server", CertificateRequest("server")))
    with ExitStack() as stack, ThreadPoolExecutor(1) as pool:

        def connect():
            own, other = socket.socketpair()
            accepted = pool.submit(serving.wrap_socket, other, server_side=True)
            wire = stack.enter_context(closing(Wire(unverified_context().wrap_socket(own), "server", Waiter())))
            return wire, stack.enter_context(accepted.result())

        healthy, _ = connect()
        broken, peer = connect()
        assert healthy.is_quiet()
        peer.close()
        with pytest.raises(BrokenPipeError):
            complete(broken.send(b"request"))
        assert healthy.is_quiet()
