"""Populates Secrets of type `kubernetes.io/service-account-token`, and deletes those of deleted accounts."""

import base64

from windlass import NotFoundError, Obj
from windlass.apimachinery.names import (
    ACCOUNT_NAME_ANNOTATION,
    ACCOUNT_TOKEN_TYPE,
    ACCOUNT_UID_ANNOTATION,
    LEGACY_ISSUER,
)
from windlass.apis.resources import SECRETS, SERVICEACCOUNTS
from windlass.client import own_key, split_key
from windlass.controllers.keyed import KeyedController
from windlass.objects import annotations_of, is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext


class TokenController(KeyedController):
    """A key is one Secret. Only the API server has the signing key, so the token comes from a TokenRequest."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("serviceaccount-token", context)
        self._certificate = context.root_ca
        self._secrets = context.informers.informer(SECRETS, field_selector=f"type={ACCOUNT_TOKEN_TYPE}")
        self._accounts = context.informers.informer(SERVICEACCOUNTS)
        self.loop.feed(self._secrets, own_key)
        self.loop.feed(self._accounts, self._secrets_of)

    def _secrets_of(self, account: Obj) -> list[str]:
        namespace = account["metadata"]["namespace"]
        name = account["metadata"]["name"]
        secrets = [
            secret
            for secret in self._secrets.list(namespace)
            if annotations_of(secret).get(ACCOUNT_NAME_ANNOTATION) == name
        ]
        return [key for secret in secrets for key in own_key(secret)]

    async def reconcile(self, key: str) -> float | None:
        """Populate or delete one Secret."""
        namespace, name = split_key(key)
        secret = self._secrets.get(namespace, name)
        if secret is None or is_being_deleted(secret):
            return None
        account = await self._account_of(secret)
        try:
            if account is None:
                await self._client.delete(
                    SECRETS, name, namespace, resource_version=secret["metadata"]["resourceVersion"]
                )
            else:
                await self._fill(secret, account)
        except NotFoundError:
            return None
        return None

    async def _account_of(self, secret: Obj) -> Obj | None:
        """Return the Secret's account. Only the API server can confirm that there is none: the cache may be behind."""
        namespace = secret["metadata"]["namespace"]
        annotations = annotations_of(secret)
        name = annotations.get(ACCOUNT_NAME_ANNOTATION, "")
        uid = annotations.get(ACCOUNT_UID_ANNOTATION)
        account = self._accounts.get(namespace, name)
        if account is None or (uid and uid != account["metadata"]["uid"]):
            # the annotation is not validated
            escaped = "".join(f"\\{char}" if char in "\\,=" else char for char in name)
            listed = await self._client.list(SERVICEACCOUNTS, namespace, field_selector=f"metadata.name={escaped}")
            account = next(iter(listed["items"]), None)
        return None if account is None or (uid and uid != account["metadata"]["uid"]) else account

    async def _fill(self, secret: Obj, account: Obj) -> None:
        metadata = secret["metadata"]
        before = secret.get("data") or {}
        data = {**before, "namespace": before.get("namespace") or _encoded(metadata["namespace"])}
        if self._certificate:
            data["ca.crt"] = _encoded(self._certificate)
        if not data.get("token"):
            spec = {"audiences": [LEGACY_ISSUER], "boundObjectRef": {"kind": "Secret", "name": metadata["name"]}}
            request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
            issued = await self._client.create(
                SERVICEACCOUNTS, request, metadata["namespace"], subresource="token", name=account["metadata"]["name"]
            )
            data["token"] = _encoded(issued["status"]["token"])
        if data != before:
            annotations = {**annotations_of(secret), ACCOUNT_UID_ANNOTATION: account["metadata"]["uid"]}
            await self._client.update(
                SECRETS, {**secret, "metadata": {**metadata, "annotations": annotations}, "data": data}
            )


def _encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
