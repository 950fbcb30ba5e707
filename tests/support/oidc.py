"""An OpenID Connect provider on loopback."""

import json
import ssl
import time
from http.server import ThreadingHTTPServer

import jwt
from cryptography.hazmat.primitives.asymmetric import rsa

from tests.support.threaded_servers import QuietHandler, in_thread
from windlass.auth.pki import CertificateAuthority, CertificateRequest

KEY = rsa.generate_private_key(65537, 2048)
DISCOVERY = "/.well-known/openid-configuration"


class Provider(ThreadingHTTPServer):
    def __init__(self, directory):
        super().__init__(("127.0.0.1", 0), Documents)
        authority = CertificateAuthority(directory)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*authority.issue("provider", CertificateRequest("provider", hosts=("127.0.0.1",))))
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"https://127.0.0.1:{self.server_port}"
        self.options = {"issuer_url": self.url, "client_id": "windlass", "ca_file": str(authority.certificate_path)}
        self.documents = {DISCOVERY: {"issuer": self.url, "jwks_uri": f"{self.url}/keys"}}
        self.requests = []
        self.publish(one=KEY)

    def publish(self, **keys):
        to_jwk = jwt.algorithms.RSAAlgorithm.to_jwk
        listed = [{**to_jwk(key.public_key(), as_dict=True), "kid": name} for name, key in keys.items()]
        self.documents["/keys"] = {"keys": listed}

    def token(self, key=KEY, kid="one", algorithm="RS256", **claims):
        claims = {"iss": self.url, "aud": "windlass", "sub": "u1", "exp": time.time() + 600, **claims}
        present = {name: value for name, value in claims.items() if value is not None}
        signer = None if algorithm == "none" else jwt.Key.load(key, algorithm)
        return jwt.encode(present, signer, algorithm, {"kid": kid} if kid else None)


class Documents(QuietHandler):
    def do_GET(self):
        self.server.requests.append(self.path)
        is_blocked = not self.headers["User-Agent"].startswith("windlass/")  # as a CDN blocks urllib
        self.send_response(403 if is_blocked else 200 if self.path in self.server.documents else 503)
        self.end_headers()
        self.wfile.write(json.dumps(self.server.documents.get(self.path)).encode())


def providing(directory):
    return in_thread(Provider(directory))
