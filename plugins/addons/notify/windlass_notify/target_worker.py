"""Sends the messages, the tests or the heartbeats of one target."""

import asyncio
from base64 import b64decode
from collections.abc import Callable

from windlass import ApiError, ControllerContext, NotFoundError, Obj
from windlass.aio import wait_event
from windlass.apis.resources import SECRETS
from windlass.backoff import Backoff
from windlass.logs import get_logger
from windlass_notify import delivery
from windlass_notify.api import Change, change_status
from windlass_notify.messages import MAX_QUEUED, folded, message
from windlass_notify.names import SECRET_NAMESPACE, TARGETS, namespaces_of, secret_name

FIRST_RETRY_SECONDS = 5.0
MAX_RETRY_SECONDS = 60.0
HEARTBEAT_SECONDS = 60.0
TOKEN_SECONDS = 60.0
"""After a burst of `MAX_QUEUED` messages, a target gets one in this time, which summarizes the others."""
TEST = "This target gets a message when something breaks in the cluster, and another when it is over."
MEMBERS_TEST = "This target gets a message when a run or a Job that has requested one ends."
log = get_logger(__name__)


class TargetWorker:
    """Sends one target's outbox in order. `is_blind` returns whether the monitor's last poll has failed.

    A message is removed from the outbox after it is sent, so a crash in between repeats it. A token bucket limits the
    rate: it holds MAX_QUEUED tokens, and gains one every TOKEN_SECONDS.
    """

    def __init__(self, context: ControllerContext, name: str, is_blind: Callable[[], bool]) -> None:
        self.changed = asyncio.Event()
        self._client = context.client
        self._clock = context.clock
        self._name = name
        self._is_blind = is_blind
        self._sender = delivery.Sender()
        self._unrecorded: Change | None = None  # the result of the last step, which is not in the status yet
        now = self._clock.monotonic()
        self._next_attempt = now
        self._bucket_full_at = now
        self._backoff = Backoff(FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS)

    async def run(self) -> None:
        """Run until cancelled."""
        while True:
            pause: float | None = 0
            try:
                while pause == 0:
                    self.changed.clear()
                    pause = await self._step()
            except ApiError as error:
                log.warning("notify_step_failed", target=self._name, error=str(error))
                pause = FIRST_RETRY_SECONDS
            finally:
                await self._sender.close()
            await wait_event(self.changed, self._clock, pause)

    async def _step(self) -> float | None:
        """Do what is due. Return the seconds until the next step, or None to wait for a change."""
        if self._unrecorded:  # first, so that an outage of the API does not repeat the message
            await change_status(self._client, self._name, self._unrecorded)
            self._unrecorded = None
        target = await self._client.get(TARGETS, self._name)
        spec = target.get("spec", {})
        status = target.get("status", {})
        now = self._clock.monotonic()
        outbox = status.get("outbox", [])
        tokens = MAX_QUEUED - max(self._bucket_full_at - now, 0) / TOKEN_SECONDS
        test = spec.get("test")
        if test and test != status.get("tested"):
            text = MEMBERS_TEST if namespaces_of(target) else TEST
            error = await self._attempt(None if spec.get("heartbeat") else message("info", "Test message", [text]))
            self._unrecorded = lambda current: current | {"tested": test, "error": error}
        elif now < self._next_attempt:
            return self._next_attempt - now
        elif spec.get("heartbeat"):
            if self._is_blind():  # the outside service then reports that problems go unnoticed
                return FIRST_RETRY_SECONDS
            error = await self._attempt(None)
            self._unrecorded = lambda current: current | {"error": error}
        elif not outbox:
            return None
        elif tokens < 1:
            return max((1 - tokens) * TOKEN_SECONDS, 1.0)
        elif len(outbox) > tokens:
            self._unrecorded = lambda current: current | {"outbox": folded(current.get("outbox", []), int(tokens))}
        else:
            await self._send(outbox[0])
        return 0

    async def _send(self, head: Obj) -> None:
        error = await self._attempt(head)
        sent = head["id"] if error in delivery.DELIVERED else ""
        if sent:
            self._bucket_full_at = max(self._bucket_full_at, self._clock.monotonic()) + TOKEN_SECONDS

        def record(status: Obj) -> Obj:
            unsent = [queued for queued in status.get("outbox", ()) if queued["id"] != sent]
            return status | {"error": error, "outbox": unsent}

        self._unrecorded = record

    async def _attempt(self, content: Obj | None) -> str:
        """Send a message, or for None a heartbeat, and schedule the next attempt. Return why it failed, or ''."""
        url = await self._url()
        if not url:
            error = f"the Secret {SECRET_NAMESPACE}/{secret_name(self._name)} or its key url is missing"
        elif content is None:
            error = await delivery.ping(url)
        else:
            error = await self._sender.send(url, content | {"title": f"[{self._name}] {content['title']}"})
        if error in delivery.DELIVERED:
            pause = 0.0 if content else HEARTBEAT_SECONDS
            self._backoff.reset()
        else:
            log.warning("notification_failed", target=self._name, error=error)
            pause = self._backoff.next_seconds()
        self._next_attempt = self._clock.monotonic() + pause
        return error

    async def _url(self) -> str:
        try:
            secret = await self._client.get(SECRETS, secret_name(self._name), SECRET_NAMESPACE)
        except NotFoundError:
            return ""
        return b64decode(secret.get("data", {}).get("url", "")).decode(errors="replace").strip()
