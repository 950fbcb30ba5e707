"""Order a certificate with the `acme` library, which blocks."""

import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, cast

from acme import challenges, client, crypto_util, errors, messages
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from josepy import errors as jose_errors
from josepy.json_util import encode_b64jose
from josepy.jwa import ES256
from josepy.jwk import JWK, JWKEC

from windlass.apimachinery.parsing.retry_after import parse_retry_after
from windlass.documents import EncodingError, decode_text
from windlass_network.acme.tls import TrustAdapter
from windlass_network.ingress.challenges import ACME_ACCOUNT
from windlass_network.ingress.model import Certificate

REQUEST_TIMEOUT_SECONDS = 30
ORDER_TIMEOUT = timedelta(minutes=3)
NONCE_RETRIES = 5
MAX_RETRY_AFTER = timedelta(days=30)
HMAC_KEY = re.compile(r"[-\w+/]{2,}={0,2}", re.ASCII)
_registering = threading.Lock()
"""Concurrent first orders would otherwise race to create the same account."""


class OrderError(Exception):
    """An order failed. `retry_after` is how long the CA wants the client to wait."""

    def __init__(self, message: str, retry_after: timedelta = timedelta()) -> None:
        super().__init__(message)
        self.retry_after = retry_after


class UndecidedError(Exception):
    """A solver cannot tell yet which hosts it accepts."""


class SolverError(UndecidedError):
    """A solver has failed, so it is unknown whether any of the hosts are its own."""


@dataclass(frozen=True, slots=True, eq=False)
class PendingOrder:
    """An order whose challenges, `chosen` by host, have not been answered yet. `key` is the certificate's."""

    acme: client.ClientV2
    order: messages.OrderResource
    key: bytes = field(repr=False)
    chosen: dict[str, messages.ChallengeBody]

    def dns_values(self) -> dict[str, str]:
        """Return the text of the TXT record for each host that is validated with DNS-01."""
        return {
            host: challenge.validation(self.acme.net.key)
            for host, challenge in self.chosen.items()
            if isinstance(challenge.chall, challenges.DNS01)
        }


@dataclass(frozen=True, slots=True)
class Authority:
    """An ACME certificate authority, as the configuration describes it."""

    directory: str
    email: str = ""
    ca_file: str = ""
    eab_key_id: str = ""
    eab_hmac_key_file: str = ""

    @property
    def identity(self) -> tuple[str, ...]:
        """The settings after whose change a failed order is retried at once."""
        # Stored histories are named after this value, so it must not change without a binding.
        binding = (self.eab_key_id, self.eab_hmac_key_file) if self.eab_key_id else ()
        return self.directory, self.email, self.ca_file, *binding

    def order(self, account_key: bytes, hosts: tuple[str, ...]) -> Certificate:
        """Return a certificate with a new key. nginx must already respond to the challenges. Raises OrderError."""
        return self.finish(self.begin(account_key, hosts, frozenset()))

    def begin(self, account_key: bytes, hosts: tuple[str, ...], dns_hosts: frozenset[str]) -> PendingOrder:
        """Place an order, in which `dns_hosts` are to be validated with DNS-01. Raises OrderError."""
        network = _Network(_load_account_key(account_key), self.ca_file)
        with self._connected(network):
            acme = client.ClientV2(client.ClientV2.get_directory(self.directory, network), network)
            self._register(acme)
            key = new_key()
            order = acme.new_order(crypto_util.make_csr(key, list(hosts)))
            return PendingOrder(acme, order, key, _choose_challenges(order, dns_hosts))

    def finish(self, pending: PendingOrder) -> Certificate:
        """Have the CA validate the challenges, and return the certificate. Raises OrderError."""
        acme = pending.acme
        with self._connected(cast("_Network", acme.net)):
            for challenge in pending.chosen.values():
                acme.answer_challenge(challenge, challenge.response(acme.net.key))
            deadline = datetime.now() + ORDER_TIMEOUT  # noqa: DTZ005 - the library compares it with local time
            return Certificate(acme.poll_and_finalize(pending.order, deadline).fullchain_pem.encode(), pending.key)

    @contextmanager
    def _connected(self, network: _Network) -> Iterator[None]:
        """Close the connections afterwards, and turn every failure into an OrderError."""
        try:
            with network.session:
                yield
        except Exception as error:  # the library raises anything at a response that is not ACME
            raise OrderError(self._describe(error), network.retry_after) from error

    def renewal_information(self, chain: bytes) -> tuple[datetime | None, timedelta]:
        """Return a time in the CA's suggested window, if it offers one, and its Retry-After. Raises OrderError."""
        network = _Network(_load_account_key(new_key()), self.ca_file)  # these requests are not signed
        with self._connected(network):
            acme = client.ClientV2(client.ClientV2.get_directory(self.directory, network), network)
            suggested, _next_query = acme.renewal_time(chain)
        return suggested, network.retry_after

    def _binding(self, acme: client.ClientV2) -> dict[str, Any] | None:
        """Return the proof that ties the account to a customer of the CA, if one is configured."""
        if not self.eab_key_id:
            return None
        try:
            hmac_key = decode_text(Path(self.eab_hmac_key_file).read_bytes()).strip()
        except (OSError, ValueError, EncodingError) as error:
            raise OrderError(f"eab_hmac_key_file cannot be read: {error}") from error
        if not HMAC_KEY.fullmatch(hmac_key):
            raise OrderError(f"eab_hmac_key_file {self.eab_hmac_key_file} must contain only the key, in base64url")
        public_key = cast("JWK", acme.net.key).public_key()
        return messages.ExternalAccountBinding.from_data(public_key, self.eab_key_id, hmac_key, acme.directory)

    def _register(self, acme: client.ClientV2) -> None:
        wanted = messages.NewRegistration.from_data(
            email=self.email or None, external_account_binding=self._binding(acme), terms_of_service_agreed=True
        )
        with _registering:
            try:
                acme.new_account(wanted)
            except errors.ConflictError as exists:
                account = messages.RegistrationResource(uri=exists.location, body=messages.Registration())
                account = acme.query_registration(account)
                # Let's Encrypt stores no address, so an account without one is not updated.
                if account.body.contact and account.body.contact != wanted.contact:
                    acme.update_registration(account, messages.Registration(contact=wanted.contact))

    def _describe(self, error: Exception) -> str:
        match error:
            case errors.ValidationError():
                return _describe_validation(error)
            case errors.IssuanceError():
                return self._describe(error.error)
            case messages.Error(code="externalAccountRequired"):
                return "the CA requires external account binding: set eab_key_id and eab_hmac_key_file"
            case messages.Error():
                return f"the CA responded with {error}"
            case errors.TimeoutError():
                return f"the CA did not complete the order within {ORDER_TIMEOUT.seconds} s"
            case OSError() | OrderError():
                return f"{self.directory}: {error}"
        return f"{self.directory} returned an unexpected response: {type(error).__name__}: {error}"


class _Network(client.ClientNetwork):
    """The library's HTTP client, which by itself drops the Retry-After header of an error."""

    def __init__(self, key: JWK, ca_file: str) -> None:
        verify = cast("bool", ca_file or True)  # it is passed to requests, which also takes a path
        super().__init__(key, alg=ES256, verify_ssl=verify, user_agent="windlass", timeout=REQUEST_TIMEOUT_SECONDS)
        self.session.mount("https://", TrustAdapter())
        self.retry_after = timedelta()
        self.session.hooks["response"].append(self._record_retry_after)

    def _record_retry_after(self, response: Any, **_: Any) -> None:
        self.retry_after = retry_delay(response.headers.get("Retry-After", ""), datetime.now(UTC))

    def post(self, *arguments: Any, **options: Any) -> Any:
        """Send a signed request. A CA may reject any nonce, and the library retries only once."""
        for _ in range(NONCE_RETRIES):
            try:
                return super().post(*arguments, **options)
            except messages.Error as error:
                if error.code != "badNonce":
                    raise
        return super().post(*arguments, **options)


def _choose_challenges(order: messages.OrderResource, dns_hosts: frozenset[str]) -> dict[str, messages.ChallengeBody]:
    """Return the challenge of each host that the CA has not validated recently."""
    chosen = {}
    for authorization in order.authorizations:
        if authorization.body.status != messages.STATUS_PENDING:
            continue
        host = _host_of(authorization)
        wanted = challenges.DNS01 if host in dns_hosts else challenges.HTTP01
        offered = [challenge for challenge in authorization.body.challenges if isinstance(challenge.chall, wanted)]
        if not offered:
            raise OrderError(f"no {wanted.typ.upper()} challenge is offered for {host}")
        chosen[host] = offered[0]
    return chosen


def _host_of(authorization: messages.AuthorizationResource) -> str:
    name = str(authorization.body.identifier.value)
    return f"*.{name}" if authorization.body.wildcard else name


def _describe_validation(error: errors.ValidationError) -> str:
    failed = [
        (_host_of(authorization), challenge.chall, challenge.error.detail)
        for authorization in error.failed_authzrs
        for challenge in authorization.body.challenges
        if challenge.error
    ]
    failures = "; ".join(f"{host} failed validation: {detail}" for host, _kind, detail in failed)
    if failed and all(isinstance(kind, challenges.DNS01) for _host, kind, _detail in failed):
        return f"{failures}. The zone's public name servers must serve the challenge's TXT record"
    return f"{failures}. Port 80 of each host's address must reach the ingress"


def retry_delay(header: str, now: datetime) -> timedelta:
    """Return the delay in a Retry-After header, at most `MAX_RETRY_AFTER`."""
    return timedelta(seconds=min(parse_retry_after(header, now), MAX_RETRY_AFTER.total_seconds()))


def new_key() -> bytes:
    """Return a new P-256 private key in PEM."""
    return ec.generate_private_key(ec.SECP256R1()).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def thumbprint_of(account_key: bytes) -> str:
    """Return the public part of every response to a challenge (RFC 7638)."""
    return encode_b64jose(_load_account_key(account_key).thumbprint())


def _load_account_key(pem: bytes) -> JWK:
    try:
        return JWKEC.load(pem)
    except (jose_errors.Error, ValueError) as error:
        raise OrderError(f"Secret {ACME_ACCOUNT} has no valid key: delete it to create a new account") from error
