"""Vendors at which each record is created and deleted by itself."""

# ruff: noqa: SLF001 - lexicon's modules have no public way to send a request

from abc import abstractmethod
from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, NamedTuple, override

from lexicon.config import DictConfigSource

from windlass_dns.provider import ProviderError, Record
from windlass_dns.providers.vendors.api import VendorApi, full_name, status_of, with_final_dot

INVALID = (HTTPStatus.BAD_REQUEST, HTTPStatus.UNPROCESSABLE_CONTENT)


class Listed(NamedTuple):
    """A record, with what the vendor needs to delete it."""

    record: Record
    ttl: int | None
    handle: Any


class SingleRecords(VendorApi):
    """Deletes and creates records, one request at a time."""

    @override
    def list_records(self, name: str) -> list[Record]:
        return [listed.record for listed in self._read(name)]

    @override
    def change_records(self, name: str, remove: Sequence[Record], add: Sequence[Record]) -> None:
        existing = self._read(name)
        # Many vendors have one TTL for a name and type, and set it with each change.
        kept_ttls = {listed.record.type: listed.ttl for listed in existing if listed.record not in remove}
        for listed in existing:
            if listed.record in remove:
                self._delete(listed, kept_ttls.get(listed.record.type, listed.ttl))
        for record in add:
            self._create(record, kept_ttls.get(record.type, self._ttl_seconds))

    @abstractmethod
    def _read(self, name: str) -> list[Listed]: ...

    @abstractmethod
    def _create(self, record: Record, ttl: int | None) -> None: ...

    def _delete(self, listed: Listed, _ttl: int | None, /) -> None:
        self._module.delete_record(listed.handle)


class Cloudflare(SingleRecords):
    """Names are complete, and a TTL of 1 means automatic."""

    @override
    def _read(self, name: str) -> list[Listed]:
        return [
            Listed(self._record_of(name, one["type"], one["content"]), one["ttl"], one["id"])
            for one in self._module.list_records(None, name)
            if one["name"].lower() == name
        ]

    @override
    def _create(self, record: Record, ttl: int | None) -> None:
        body = {"type": record.type, "name": record.name, "content": record.value, "ttl": ttl}
        self._module._post(f"/zones/{self._module.domain_id}/dns_records", body)


class DigitalOcean(SingleRecords):
    """The module lists the apex as `@.DOMAIN`, which its filter by name drops."""

    min_ttl_seconds = 30

    @override
    def _read(self, name: str) -> list[Listed]:
        return [
            Listed(self._record_of(name, one["type"], one["content"]), one["ttl"], one["id"])
            for one in self._module.list_records()
            if self._name_of(self._label_of(one["name"])) == name
        ]

    @override
    def _create(self, record: Record, ttl: int | None) -> None:
        body = {"type": record.type, "name": self._label_of(record.name), "data": with_final_dot(record), "ttl": ttl}
        self._module._post(f"/domains/{self._domain}/records", body)


class Ovh(SingleRecords):
    """The apex has an empty name, and a TTL of 0 is the zone's default. A change needs a refresh."""

    min_ttl_seconds = 60
    has_relative_targets = True

    @override
    def _read(self, name: str) -> list[Listed]:
        url = f"/domain/zone/{self._domain}/record"
        identifiers = self._module._get(url, {"subDomain": self._subdomain_of(name)})
        found = [self._module._get(f"{url}/{identifier}") for identifier in identifiers]
        return [
            Listed(self._record_of(name, one["fieldType"], one["target"]), one["ttl"], one["id"])
            for one in found
            if self._name_of(one["subDomain"]) == name
        ]

    @override
    def _create(self, record: Record, ttl: int | None) -> None:
        subdomain = self._subdomain_of(record.name)
        body = {"fieldType": record.type, "subDomain": subdomain, "target": with_final_dot(record), "ttl": ttl}
        self._module._post(f"/domain/zone/{self._domain}/record", body)
        self._module._post(f"/domain/zone/{self._domain}/refresh")

    def _subdomain_of(self, name: str) -> str:
        return "" if name == self._domain else self._label_of(name)


class AnyVendor(SingleRecords):
    """Uses the methods that all of lexicon's modules have. A zone's trial shows whether they work."""

    @override
    def change_records(self, name: str, remove: Sequence[Record], add: Sequence[Record]) -> None:
        self._keep_absolute({record.value for record in [*remove, *add] if record.type == "CNAME"})
        super().change_records(name, remove, add)

    def _keep_absolute(self, targets: set[str]) -> None:
        """Stop lexicon from appending the zone to the target of a CNAME that leads out of the zone."""
        original = self._module._full_name

        def absolute_name(name: str) -> str:
            bare = name.rstrip(".")
            is_absolute = bare in targets or (name.endswith(".") and "." in bare)
            return bare if is_absolute else str(original(name))

        self._module._full_name = absolute_name
        self._module._fqdn_name = lambda name: f"{absolute_name(name)}."

    @override
    def _read(self, name: str) -> list[Listed]:
        found = list(self._module.list_records(None, name))
        if name == self._domain:  # many modules' filters drop `@`, and others list only one page without a filter
            found += self._module.list_records()
        by_record = {}
        for one in found:
            if full_name(one["name"], self._domain) != name:
                continue
            contents = one.get("content") or ""
            for content in contents if isinstance(contents, list) else [contents]:
                record = self._record_of(name, one["type"], str(content))
                by_record[record] = Listed(record, one.get("ttl"), content)
        return list(by_record.values())

    @override
    def _delete(self, listed: Listed, ttl: int | None, /) -> None:
        name, record_type, _value = listed.record
        self._set_ttl(ttl)
        # Without a content, lexicon would delete every value.
        if listed.handle and self._module.delete_record(None, record_type, name, listed.handle) is False:
            raise ProviderError(f"{self._module.provider_name} did not delete the {record_type} record of {name}")

    @override
    def _create(self, record: Record, ttl: int | None) -> None:
        self._set_ttl(ttl)
        if record.type == "CNAME" and self._create_absolute(record):
            return
        if self._module.create_record(record.type, record.name, record.value) is False:
            vendor = self._module.provider_name
            raise ProviderError(f"{vendor} did not create the {record.type} record of {record.name}")

    def _create_absolute(self, alias: Record) -> bool:
        """Return whether the vendor accepts a final dot. One that does not has no relative targets either."""
        try:
            return self._module.create_record(alias.type, alias.name, with_final_dot(alias)) is not False
        except OSError as error:
            if status_of(error) not in INVALID:
                raise
        except Exception:  # noqa: BLE001 - modules report a rejected value with anything
            return False
        return False

    def _set_ttl(self, seconds: int | None) -> None:
        self._module.config.add_config_source(DictConfigSource({"ttl": seconds or self._ttl_seconds}), 0)
