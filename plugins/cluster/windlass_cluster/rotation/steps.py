"""The steps on one machine. Each can be repeated, and leaves files with which the machine can start at any point."""

from collections.abc import Callable, Iterator
from pathlib import Path

from cryptography.hazmat.primitives import serialization

from windlass.auth.pki import FRONT_PROXY, CertificateAuthority, authority_hashes, certificate_key_hash, signing_request
from windlass.auth.service_accounts.keys import KEY_FILE, NEXT_KEY_FILE, OLD_KEYS
from windlass.certificates import write_private
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.identities import certificate_seconds, write_user_kubeconfig
from windlass.cli.local.key_pairs import finish_replacements, replace_pair
from windlass.plugin.hostfs.files import read_or_empty
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.unfinished import unfinished_role_change
from windlass_cluster.rotation.orders import Order, Progress, RotationError, load_key, unseal, verify
from windlass_cluster.rotation.pod_files import stale_pods
from windlass_cluster.rotation.staging import AUTHORITIES, Staging, Step
from windlass_cluster.store.keys import REPLACED_FILE
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.observation import observe

PUBLIC_FACING = frozenset({"apiserver.crt", "manager-server.crt", f"{FRONT_PROXY}/client.crt"})
"""The certificates that other programs verify, which may have read the CA only once. They are replaced last."""


class LocalMachine:
    """The data directory. The simulated hosts of `up --nodes` share one, so the first of their agents does the work."""

    def __init__(self, cluster: Cluster, data_dir: DataDir) -> None:
        self._cluster = cluster
        self._data_dir = data_dir
        self._pki = data_dir.pki
        self._staging = Staging(data_dir.pki)

    def execute_order(self, message: bytes) -> Progress:
        """Carry out a signed order. Raises RotationError and OSError."""
        order = self._authenticate(message)
        finish_replacements(self._pki)
        done = self._last_step(order)
        if done is Step.NONE:
            # Neither `demote` nor `join` works during a rotation, and afterwards this machine's keys are stale.
            problem = unfinished_role_change(self._cluster, self._data_dir)
            if problem:
                raise RotationError(problem)
        if order.step > done + 1:
            raise RotationError(f"it has missed the step {Step(done + 1).name.lower()}; run `windlass rotate-ca start`")
        if order.step is Step.COMPLETE:
            self._staging.delete()
        elif order.step > done:
            self._action(order.step)(order)
            self._write_kubeconfigs()
            self._staging.record(order.step)
        return self._progress(order)

    def _authenticate(self, message: bytes) -> Order:
        """Once a rotation has begun here, only its new CA gives orders: the old key may have leaked."""
        staging = self._staging
        order = verify(message, staging.authority if staging.exists else (self._pki / "ca.crt").read_bytes())
        if order is None and staging.exists:
            raise RotationError(
                f"it takes part in another rotation, to the CA {certificate_key_hash(staging.authority)}. "
                "Continue that one on the control plane that began it. If none did, treat this machine as compromised"
            )
        if order is None:
            raise RotationError("the order is not signed by this machine's CA")
        if order.node not in dict(self._cluster.identities()):
            raise RotationError(f"the order is for node {order.node}, but this is {self._cluster.node_name}")
        return order

    def _last_step(self, order: Order) -> Step:
        if self._staging.exists:
            return self._staging.step
        return Step.COMPLETE if (self._pki / "ca.crt").read_text() == order.authority else Step.NONE

    def _action(self, step: Step) -> Callable[[Order], None]:
        reissue = self._reissue_worker if self._cluster.joined else self._reissue_control_plane
        actions = {Step.TRUST: self._trust, Step.REISSUE: reissue, Step.SERVE: self._serve, Step.RETIRE: self._retire}
        return actions[step]

    def _trust(self, order: Order) -> None:
        if not self._staging.exists:
            is_worker = bool(self._cluster.joined)
            self._staging.create(
                {"ca.crt": order.authority.encode()} if is_worker else unseal(order.payload, self._pki)
            )
        for current, staged in self._authorities():
            bundle = (current / "ca.crt").read_bytes()
            new = (staged / "ca.crt").read_bytes()
            if new not in bundle:
                write_private(current / "ca.crt", bundle.rstrip() + b"\n" + new)
        token_key = self._staging.directory / KEY_FILE
        if token_key.exists():
            public = load_key(token_key).public_key()
            pem = public.public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
            write_private((self._pki / NEXT_KEY_FILE).with_suffix(".pub"), pem)

    def _reissue_worker(self, order: Order) -> None:
        user = self._cluster.user
        key = (self._staging.directory / f"{user}.key").read_bytes()
        replace_pair(self._pki / f"{user}.crt", order.payload.encode(), key)

    def _reissue_control_plane(self, _order: Order) -> None:
        for current, staged in self._authorities():
            write_private(current / "ca.key", (staged / "ca.key").read_bytes())
        self._rekey(public_facing=False)
        token_key = self._staging.directory / KEY_FILE
        if token_key.exists():
            write_private(self._pki / NEXT_KEY_FILE, token_key.read_bytes())

    def _serve(self, _order: Order) -> None:
        if not self._cluster.joined:
            self._rekey(public_facing=True)

    def _retire(self, _order: Order) -> None:
        self._record_replaced()
        # The token key goes first, because dropping the CA is what ends the streams of old tokens.
        token_key = self._staging.directory / KEY_FILE
        if token_key.exists():
            write_private(self._pki / KEY_FILE, token_key.read_bytes())
            for path in list(self._pki.glob(OLD_KEYS)):
                path.unlink()
        for current, staged in self._authorities():
            write_private(current / "ca.crt", (staged / "ca.crt").read_bytes())

    def _record_replaced(self) -> None:
        """Let a restore recognize a backup that has the old CA."""
        path = self._data_dir.root / REPLACED_FILE
        known = {*read_or_empty(path).split(), *authority_hashes((self._pki / "ca.crt").read_bytes())}
        replaced = known.difference(authority_hashes(self._staging.authority))
        write_private(path, "\n".join(sorted(replaced)).encode())

    def _authorities(self) -> Iterator[tuple[Path, Path]]:
        """Yield the folder of each CA that is replaced on this machine, and the folder of its successor."""
        for folder in AUTHORITIES:
            current = self._pki / folder
            staged = self._staging.directory / folder
            if (current / "ca.crt").exists() and (staged / "ca.crt").exists():
                yield current, staged

    def _rekey(self, *, public_facing: bool) -> None:
        for folder, _ in self._authorities():
            authority = CertificateAuthority(folder, lifetime_seconds=certificate_seconds(self._cluster))
            for path in sorted(folder.glob("*.crt")):
                is_due = (path.relative_to(self._pki).as_posix() in PUBLIC_FACING) == public_facing
                if is_due and path.with_suffix(".key").exists() and authority.trusts(path.read_bytes()):
                    replace_pair(path, *authority.rekey(path.read_bytes()))

    def _write_kubeconfigs(self) -> None:
        access = ApiAccess.load(self._data_dir)
        for certificate in self._pki.glob("*.crt"):
            if self._data_dir.kubeconfig(certificate.stem).exists():
                write_user_kubeconfig(self._data_dir, self._cluster, certificate.stem, access)

    def _progress(self, order: Order) -> Progress:
        step = self._last_step(order)
        staging = self._staging
        user = f"node-{order.node}"
        needs_certificate = self._cluster.joined and step is Step.TRUST
        return Progress(
            step,
            is_control_plane=not self._cluster.joined,
            node_key=certificate_key_hash((self._pki / f"{user}.crt").read_bytes()),
            request=signing_request(staging.directory, user).decode() if needs_certificate else "",
            stale_pods=stale_pods(self._data_dir.agent(order.node), staging, order.token_key) if staging.exists else (),
            is_loading=staging.exists and self._is_zookeeper_loading(),
        )

    def _is_zookeeper_loading(self) -> bool:
        """Return whether the member is yet to restart, which it does by itself when the quorum can spare it."""
        member_dir = MemberDir(self._data_dir)
        if not self._cluster.has_member or not member_dir.exists or member_dir.removed.exists():
            return False  # an interrupted conversion, promotion or demotion leaves a member that does not run
        return not (member_dir.has_current_certificates and member_dir.member.id in observe(member_dir).serving)
