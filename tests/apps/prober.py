"""Runs in a pod: requests a URL until it is stopped, and logs every result. For HTTPS it acts as its ServiceAccount."""

import http.client
import ssl
import sys
import time
from pathlib import Path
from urllib.parse import urlsplit

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
url = urlsplit(sys.argv[1])


def connect():
    if url.scheme == "http":
        return http.client.HTTPConnection(url.netloc, timeout=60)
    context = ssl.create_default_context(cafile=ACCOUNT / "ca.crt")
    return http.client.HTTPSConnection(url.netloc, timeout=60, context=context)


def probe(connection, label):
    try:
        connection.request("GET", url.path, headers={"Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}"})
        response = connection.getresponse()
        body = response.read()
        assert response.status == 200, (response.status, body)
        print("ok", flush=True)
    except Exception as error:
        connection.close()
        print("failed", time.strftime("%X"), label, repr(error), flush=True)


kept_open = connect()
while True:
    probe(kept_open, "open connection")
    fresh = connect()
    probe(fresh, "new connection")
    fresh.close()
    time.sleep(0.1)
