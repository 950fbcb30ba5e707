"""Mocks of ten DNS vendors' APIs, after their documentation and the responses that dns-lexicon's tests have recorded.

`intercept` replaces the transports of requests and botocore, and makes every socket fail, so no request leaves the process.
Lists have short pages, so that a client that reads only the first one misses records.
"""

# ruff: noqa: RUF012 - the classes' tables are never changed

import base64
import io
import json
import re
import socket
from dataclasses import dataclass, field
from functools import cache, partial
from http import HTTPStatus
from itertools import count
from types import SimpleNamespace
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.etree.ElementTree import fromstring
from xml.sax.saxutils import escape, quoteattr

import requests
import tldextract
from botocore.awsrequest import AWSResponse
from botocore.httpsession import URLLib3Session
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

DOMAIN = "example.com"
PAGE = 5
TOKEN = "made-up-" * 8


@dataclass
class Row:
    """A record. `label` is relative to the zone, and `data` is as the vendor lists it."""

    label: str
    type: str
    data: object
    ttl: int | None
    extra: dict = field(default_factory=dict)
    id: int = field(default_factory=count(1).__next__, compare=False)


class RejectedError(Exception):
    """Its argument is the response's status."""


def require(condition, status=400):
    if not condition:
        raise RejectedError(status)


def full(label):
    return DOMAIN if label == "@" else f"{label}.{DOMAIN}"


def label_of(name):
    name = name.removesuffix(".")
    require(name == DOMAIN or name.endswith(f".{DOMAIN}"))
    return "@" if name == DOMAIN else name.removesuffix(f".{DOMAIN}")


def quoted(text):
    return text if text.startswith('"') else f'"{text}"'


def page_of(items, start):
    """Return a page, and the start of the next one if there is any."""
    end = int(start) + PAGE
    return items[int(start) : end], end if end < len(items) else None


class Vendor:
    """One zone. A subclass has `options` for lexicon, and `routes` from `METHOD PATH` to the names of its methods."""

    hosts = ()
    min_ttl = 0
    quotes_texts = False
    lists_final_dot = False
    has_relative_targets = False

    def __init__(self):
        self.rows = []
        self.is_read_only = False
        self.seed("@", "NS", "ns1.example.net")

    def seed(self, label, record_type, *values, ttl=7200, **extra):
        """Add records as the vendor's own console would."""
        self.rows += [Row(label, record_type, self.spell(record_type, value), ttl, extra) for value in values]

    def spell(self, record_type, value):
        if record_type == "TXT":
            return quoted(value) if self.quotes_texts else value
        return f"{value}." if record_type in ("CNAME", "NS") and self.lists_final_dot else value

    def served(self, label, record_type):
        """Return the values that a resolver would get."""
        return sorted(self.meaning(row) for row in self.find(label, record_type))

    def meaning(self, row):
        if row.type == "TXT":
            return row.data.strip('"').replace('" "', "")
        if row.type == "CNAME" and (row.data == "@" or (self.has_relative_targets and not row.data.endswith("."))):
            return full(row.data)
        return row.data.removesuffix(".")

    def find(self, label=None, record_type=None):
        return [row for row in self.rows if label in (None, row.label) and record_type in (None, row.type)]

    def sets(self, label=None, record_type=None):
        grouped = {}
        for row in self.find(label, record_type):
            grouped.setdefault((row.label, row.type, row.extra.get("identifier")), []).append(row)
        return list(grouped.values())

    def insert(self, label, record_type, data, ttl, **extra):
        require(not self.is_read_only, 403)
        require(label and (ttl is None or int(ttl) >= self.min_ttl))
        types = [row.type for row in self.find(label)]
        require(not types or "CNAME" not in [*types, record_type])
        self.rows.append(Row(label, record_type, data, ttl, extra))
        return self.rows[-1]

    def drop(self, rows):
        require(not self.is_read_only, 403)
        self.rows = [row for row in self.rows if row.id not in {one.id for one in rows}]

    def by_id(self, identifier):
        found = [row for row in self.rows if row.id == int(identifier)]
        require(found, 404)
        return found

    def respond(self, method, url, body):
        """Return a status and a body. A request that is rejected changes nothing."""
        parts = urlsplit(url)
        assert parts.hostname in self.hosts, url
        request = SimpleNamespace(query=dict(parse_qsl(parts.query)), body=body, json=partial(json.loads, body or "{}"))
        before = list(self.rows)
        for pattern, handler in self.routes.items():
            found = re.fullmatch(pattern, f"{method} {unquote(parts.path)}")
            if found:
                try:
                    return 200, getattr(self, handler)(request, *found.groups())
                except RejectedError as error:
                    self.rows = before
                    return error.args[0], self.error_body
        return 404, self.error_body

    error_body = {"errors": []}

    def nothing(self, _request):
        return {}

    def token(self, _request):
        return {"access_token": TOKEN}


class Cloudflare(Vendor):
    """It does not list the zone's own NS records."""

    hosts = ("api.cloudflare.com",)
    options = {"vendor": "cloudflare", "auth_token": TOKEN}
    min_ttl = 60
    routes = {
        "GET /client/v4/zones": "zones",
        "GET /client/v4/zones/z/dns_records": "read",
        "POST /client/v4/zones/z/dns_records": "create",
        r"DELETE /client/v4/zones/z/dns_records/(\d+)": "delete",
    }

    def zones(self, _request):
        return {"result": [{"id": "z", "name": DOMAIN}], "result_info": {"total_pages": 1}}

    def read(self, request):
        listed = [
            {"id": str(row.id), "name": full(row.label), "type": row.type, "content": row.data, "ttl": row.ttl}
            for row in self.rows
            if (row.label, row.type) != ("@", "NS")
        ]
        for key in ("name", "type", "content"):
            listed = [one for one in listed if one[key].lower() == request.query.get(key, one[key]).lower()]
        page = int(request.query.get("page", 1))
        found, following = page_of(listed, (page - 1) * PAGE)
        return {"result": found, "result_info": {"page": page, "total_pages": page + bool(following)}}

    def create(self, request):
        body = request.json()
        self.insert(label_of(body["name"]), body["type"], body["content"], body["ttl"])
        return {"success": True}

    def delete(self, _request, identifier):
        self.drop(self.by_id(identifier))
        return {"success": True}


class DigitalOcean(Vendor):
    """A CNAME needs a final dot, and is listed without it. The values of a name and type get the newest one's TTL."""

    hosts = ("api.digitalocean.com",)
    options = {"vendor": "digitalocean", "auth_token": TOKEN}
    min_ttl = 30
    routes = {
        f"GET /v2/domains/{DOMAIN}": "nothing",
        f"GET /v2/domains/{DOMAIN}/records": "read",
        f"POST /v2/domains/{DOMAIN}/records": "create",
        rf"DELETE /v2/domains/{DOMAIN}/records/(\d+)": "delete",
    }

    def read(self, request):
        page = int(request.query.get("page", 1))
        rows, following = page_of(self.rows, (page - 1) * PAGE)
        listed = [{"id": row.id, "name": row.label, "type": row.type, "data": row.data, "ttl": row.ttl} for row in rows]
        link = f"https://{self.hosts[0]}/v2/domains/{DOMAIN}/records?page={page + 1}"
        return {"domain_records": listed, "links": {"pages": {"next": link}} if following else {}}

    def create(self, request):
        body = request.json()
        data = body["data"]
        if body["type"] == "CNAME":
            require(data.endswith("."), 422)
            data = "@" if data == f"{DOMAIN}." else data[:-1]
        added = self.insert(body["name"] or "@", body["type"], data, body["ttl"])
        for row in self.find(added.label, added.type):
            row.ttl = added.ttl
        return {}

    def delete(self, _request, identifier):
        self.drop(self.by_id(identifier))


class Ovh(Vendor):
    """The apex has an empty name, and the filter by name is an SQL pattern."""

    hosts = ("eu.api.ovh.com",)
    options = {
        "vendor": "ovh",
        "auth_entrypoint": "ovh-eu",
        **dict.fromkeys(("auth_application_key", "auth_application_secret", "auth_consumer_key"), TOKEN),
    }
    min_ttl = 60
    quotes_texts = lists_final_dot = has_relative_targets = True
    routes = {
        "GET /1.0/auth/time": "time",
        f"GET /1.0/domain/zone/{DOMAIN}/status": "status",
        f"GET /1.0/domain/zone/{DOMAIN}/record": "search",
        rf"GET /1.0/domain/zone/{DOMAIN}/record/(\d+)": "read",
        f"POST /1.0/domain/zone/{DOMAIN}/record": "create",
        rf"DELETE /1.0/domain/zone/{DOMAIN}/record/(\d+)": "delete",
        f"POST /1.0/domain/zone/{DOMAIN}/refresh": "refresh",
    }
    is_deployed = True

    def served(self, label, record_type):
        assert self.is_deployed, "a change needs a refresh"
        return super().served(label, record_type)

    def time(self, _request):
        return 0

    def status(self, _request):
        return {"isDeployed": True}

    def search(self, request):
        pattern = re.escape(request.query.get("subDomain", "%")).replace("_", ".").replace("%", ".*")
        return [row.id for row in self.find(None, request.query.get("fieldType")) if re.fullmatch(pattern, row.label)]

    def read(self, _request, identifier):
        (row,) = self.by_id(identifier)
        name = row.label.removeprefix("@")
        return {"id": row.id, "subDomain": name, "fieldType": row.type, "target": row.data, "ttl": row.ttl or 0}

    def create(self, request):
        body = request.json()
        require(body["subDomain"] != "@")
        data = quoted(body["target"]) if body["fieldType"] == "TXT" else body["target"]
        row = self.insert(body["subDomain"] or "@", body["fieldType"], data, body.get("ttl") or None)
        self.is_deployed = False
        return {"id": row.id}

    def delete(self, _request, identifier):
        self.drop(self.by_id(identifier))
        self.is_deployed = False

    def refresh(self, _request):
        self.is_deployed = True


class Hetzner(Vendor):
    """The Cloud API. A value that joins a set must not bring another TTL."""

    hosts = ("api.hetzner.cloud",)
    options = {"vendor": "hetzner", "auth_token": TOKEN}
    min_ttl = 60
    quotes_texts = lists_final_dot = has_relative_targets = True
    routes = {
        f"GET /v1/zones/{DOMAIN}": "zone",
        "GET /v1/zones/1/rrsets": "read",
        r"POST /v1/zones/1/rrsets/([^/]+)/(\w+)/actions/add_records": "add",
        r"POST /v1/zones/1/rrsets/([^/]+)/(\w+)/actions/remove_records": "remove",
    }
    done = {"action": {"id": 1, "status": "success"}}

    def zone(self, _request):
        return {"zone": {"id": 1}}

    def read(self, request):
        page = int(request.query.get("page", 1))
        sets, following = page_of(self.sets(request.query.get("name"), request.query.get("type")), (page - 1) * PAGE)
        listed = [
            {"name": one[0].label, "type": one[0].type, "ttl": one[0].ttl, "records": [{"value": r.data} for r in one]}
            for one in sets
        ]
        pagination = {"page": page, "next_page": page + 1, "last_page": page + bool(following)}
        return {"rrsets": listed, "meta": {"pagination": pagination}}

    def add(self, request, label, record_type):
        body = request.json()
        existing = self.find(label, record_type)
        require(not existing or existing[0].ttl in (None, body.get("ttl")), 422)
        for record in body["records"]:
            require(record_type != "TXT" or record["value"].startswith('"'), 422)
            self.insert(label, record_type, record["value"], body.get("ttl"))
        for row in existing:
            row.ttl = body.get("ttl")
        return self.done

    def remove(self, request, label, record_type):
        values = [record["value"] for record in request.json()["records"]]
        self.drop([row for row in self.find(label, record_type) if row.data in values])
        return self.done


class Gandi(Vendor):
    """LiveDNS. A set that is replaced without a TTL gets the default one."""

    hosts = ("api.gandi.net",)
    options = {"vendor": "gandi", "auth_token": TOKEN}
    min_ttl = 300
    quotes_texts = lists_final_dot = has_relative_targets = True
    _RECORDS = f"/v5/livedns/domains/{DOMAIN}/records"
    routes = {
        f"GET /v5/livedns/domains/{DOMAIN}": "nothing",
        f"GET {_RECORDS}(?:/([^/]+))?/?": "read",
        rf"GET {_RECORDS}/([^/]+)/(\w+)": "read_set",
        rf"POST {_RECORDS}/([^/]+)/(\w+)": "create",
        rf"PUT {_RECORDS}/([^/]+)/(\w+)": "replace",
        rf"DELETE {_RECORDS}/([^/]+)/(\w+)": "delete",
    }

    def read(self, _request, label, record_type=None):
        return [
            {
                "rrset_name": rows[0].label,
                "rrset_type": rows[0].type,
                "rrset_ttl": rows[0].ttl,
                "rrset_values": [row.data for row in rows],
            }
            for rows in self.sets(label, record_type)
        ]

    def read_set(self, request, label, record_type):
        require(self.find(label, record_type), 404)
        return self.read(request, label, record_type)[0]

    def create(self, request, label, record_type):
        require(not self.find(label, record_type), 409)
        return self.replace(request, label, record_type)

    def replace(self, request, label, record_type):
        body = request.json()
        require(body["rrset_values"])
        self.drop(self.find(label, record_type))
        for value in body["rrset_values"]:
            self.insert(
                label, record_type, quoted(value) if record_type == "TXT" else value, body.get("rrset_ttl", 10800)
            )
        return {"message": "DNS Record Created"}

    def delete(self, _request, label, record_type):
        self.drop(self.find(label, record_type))


class GoDaddy(Vendor):
    """The first part of a path is a type. A PUT replaces all that its path selects, and ignores an empty list."""

    hosts = ("api.godaddy.com",)
    options = {"vendor": "godaddy", "auth_key": TOKEN, "auth_secret": TOKEN}
    min_ttl = 600
    _RECORDS = f"/v1/domains/{DOMAIN}/records"
    routes = {
        f"GET /v1/domains/{DOMAIN}": "domain",
        f"GET {_RECORDS}(?:/([^/]+))?(?:/([^/]+))?/?": "read",
        rf"PUT {_RECORDS}/(\w+)(?:/([^/]+))?/?": "replace",
        rf"DELETE {_RECORDS}/(\w+)/([^/]+)": "delete",
    }

    def domain(self, _request):
        return {"domainId": 1}

    def read(self, _request, record_type, label):
        require(record_type in (None, "A", "AAAA", "CNAME", "MX", "NS", "SOA", "SRV", "TXT"), 422)
        rows = self.find(label, record_type)
        return [{"name": row.label, "type": row.type, "data": row.data, "ttl": row.ttl} for row in rows]

    def replace(self, request, record_type, label):
        if request.json():
            self.drop(self.find(label, record_type))
        for record in request.json():
            self.insert(label or record["name"], record_type, record["data"], record["ttl"])

    def delete(self, _request, record_type, label):
        require(self.find(label, record_type), 404)
        self.drop(self.find(label, record_type))


class Azure(Vendor):
    """A text is a list of strings. A set has metadata, which a PUT replaces. An alias has no values."""

    hosts = ("login.microsoftonline.com", "management.azure.com")
    options = {
        "vendor": "azure",
        "auth_client_secret": TOKEN,
        **dict.fromkeys(("auth_client_id", "auth_tenant_id", "auth_subscription_id", "resource_group"), "x"),
    }
    _ZONES = "/subscriptions/x/resourceGroups/x/providers/Microsoft.Network/dnsZones"
    _ZONE = f"{_ZONES}/{DOMAIN}"
    _FIELDS = {"A": "ipv4Address", "AAAA": "ipv6Address", "CNAME": "cname", "NS": "nsdname", "MX": "exchange"}
    routes = {
        "POST /x/oauth2/token": "token",
        f"GET {_ZONES}": "zones",
        rf"GET {_ZONE}/(?:recordsets|([A-Z]+))": "read",
        rf"PUT {_ZONE}/(\w+)/([^/]+)": "replace",
        rf"PATCH {_ZONE}/(\w+)/([^/]+)": "patch",
        rf"DELETE {_ZONE}/(\w+)/([^/]+)": "delete",
    }

    def spell(self, record_type, value):
        if record_type == "TXT":
            return {"value": [value[start : start + 255] for start in range(0, len(value), 255)]}
        return {self._FIELDS[record_type]: value}

    def meaning(self, row):
        return "".join(row.data["value"]) if row.type == "TXT" else row.data[self._FIELDS[row.type]].removesuffix(".")

    def zones(self, _request):
        return {"value": [{"id": self._ZONE, "name": DOMAIN}]}

    def read(self, request, record_type):
        sets, following = page_of(self.sets(None, record_type), request.query.get("$skipToken", 0))
        listed = [
            {"name": rows[0].label, "type": f"Microsoft.Network/dnszones/{rows[0].type}", "properties": self._of(rows)}
            for rows in sets
        ]
        link = f"https://{self.hosts[1]}{self._ZONE}/{record_type or 'recordsets'}?$skipToken={following}"
        return {"value": listed, **({"nextLink": link} if following else {})}

    def _of(self, rows):
        first = rows[0]
        properties = {"TTL": first.ttl, "targetResource": {}, **first.extra}
        if properties["targetResource"]:
            return properties
        if first.type == "CNAME":
            return {**properties, "CNAMERecord": first.data}
        return {**properties, f"{first.type}Records": [row.data for row in rows]}

    def replace(self, request, record_type, label, kept=()):
        properties = {**dict(kept), **request.json()["properties"]}
        values = [properties["CNAMERecord"]] if record_type == "CNAME" else properties[f"{record_type}Records"]
        extra = {"metadata": properties["metadata"]} if "metadata" in properties else {}
        self.drop(self.find(label, record_type))
        for value in values:
            self.insert(label, record_type, value, properties["TTL"], **extra)
        return {}

    def patch(self, request, record_type, label):
        require(self.find(label, record_type), 404)
        return self.replace(request, record_type, label, self._of(self.find(label, record_type)))

    def delete(self, _request, record_type, label):
        self.drop(self.find(label, record_type))


@cache
def service_account():
    """Return the JSON file of a Google service account that does not exist."""
    key = rsa.generate_private_key(65537, 1024)
    pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return json.dumps({"client_email": f"made-up@{DOMAIN}", "private_key": pem.decode(), "project_id": "p"})


class Google(Vendor):
    """A deletion must match the whole set. A set with a routing policy has no `rrdatas`."""

    hosts = ("www.googleapis.com", "content.googleapis.com")
    quotes_texts = lists_final_dot = True
    routes = {
        "POST /oauth2/v4/token": "token",
        "GET /dns/v1/projects/p/managedZones": "zones",
        "GET /dns/v1/projects/p/managedZones/1/rrsets": "read",
        "POST /dns/v1/projects/p/managedZones/1/changes": "change",
    }

    @property
    def options(self):
        encoded = base64.b64encode(service_account().encode()).decode()
        return {"vendor": "googleclouddns", "auth_service_account_info": f"base64::{encoded}"}

    def zones(self, _request):
        return {"managedZones": [{"id": "1", "dnsName": f"{DOMAIN}.", "visibility": "public"}]}

    def _of(self, rows):
        values = rows[0].extra or {"rrdatas": [row.data for row in rows]}
        return {"name": f"{full(rows[0].label)}.", "type": rows[0].type, "ttl": rows[0].ttl, **values}

    def read(self, request):
        label = label_of(request.query["name"]) if "name" in request.query else None
        sets, following = page_of(self.sets(label, request.query.get("type")), request.query.get("pageToken", 0))
        return {"rrsets": list(map(self._of, sets)), **({"nextPageToken": str(following)} if following else {})}

    def change(self, request):
        for rrset in request.json().get("deletions", ()):
            rows = self.find(label_of(rrset["name"]), rrset["type"])
            require(rows and self._of(rows) == rrset, 412)
            self.drop(rows)
        for rrset in request.json().get("additions", ()):
            require(not self.find(label_of(rrset["name"]), rrset["type"]), 409)
            for value in rrset["rrdatas"]:
                require(rrset["type"] != "CNAME" or value.endswith("."))
                self.insert(label_of(rrset["name"]), rrset["type"], value, rrset["ttl"])
        return {"status": "pending"}


class Route53(Vendor):
    """It lists `*` as an octal escape. A deletion must match the whole set, with its TTL."""

    hosts = ("route53.amazonaws.com",)
    options = {"vendor": "route53", "auth_access_key": "made-up", "auth_access_secret": TOKEN}
    quotes_texts = True
    routes = {
        "GET /2013-04-01/hostedzonesbyname": "zones",
        "GET /2013-04-01/hostedzone/Z1/rrset": "read",
        "POST /2013-04-01/hostedzone/Z1/rrset/?": "change",
    }
    error_body = "<ErrorResponse><Error><Code>InvalidChangeBatch</Code><Message>no</Message></Error></ErrorResponse>"

    def zones(self, _request):
        zone = f"<Id>/hostedzone/Z1</Id><Name>{DOMAIN}.</Name><Config><PrivateZone>false</PrivateZone></Config>"
        return f"<R><HostedZones><HostedZone>{zone}</HostedZone></HostedZones><IsTruncated>false</IsTruncated></R>"

    def _name(self, rows):
        return f"{full(rows[0].label)}.".replace("*", "\\052")

    def _of(self, rows):
        first = rows[0]
        text = f"<Name>{self._name(rows)}</Name><Type>{first.type}</Type>"
        if "identifier" in first.extra:
            text += f"<SetIdentifier>{first.extra['identifier']}</SetIdentifier><Weight>1</Weight>"
        if first.extra.get("is_alias"):
            text += f"<AliasTarget><DNSName>{first.data}.</DNSName></AliasTarget>"
        else:
            values = "".join(f"<ResourceRecord><Value>{escape(row.data)}</Value></ResourceRecord>" for row in rows)
            text += f"<TTL>{first.ttl}</TTL><ResourceRecords>{values}</ResourceRecords>"
        return f"<ResourceRecordSet>{text}</ResourceRecordSet>"

    def read(self, request):
        sets = self.sets()
        keys = [(self._name(rows), rows[0].type) for rows in sets]
        start = keys.index((request.query["name"], request.query["type"])) if "name" in request.query else 0
        page, following = page_of(sets, start)
        tail = "<IsTruncated>false</IsTruncated>"
        if following:
            name, record_type = keys[following]
            tail = f"<IsTruncated>true</IsTruncated><NextRecordName>{name}</NextRecordName>"
            tail += f"<NextRecordType>{record_type}</NextRecordType>"
        return f"<R><ResourceRecordSets>{''.join(map(self._of, page))}</ResourceRecordSets>{tail}</R>"

    def change(self, request):
        for change in fromstring(request.body).iterfind(".//{*}Change"):
            action = change.findtext("{*}Action")
            label = label_of(change.findtext(".//{*}Name").replace("\\052", "*"))
            record_type = change.findtext(".//{*}Type")
            ttl = int(change.findtext(".//{*}TTL"))
            values = [value.text for value in change.iterfind(".//{*}Value")]
            rows = self.find(label, record_type)
            require(action != "CREATE" or not rows)
            require(action != "DELETE" or [(row.data, row.ttl) for row in rows] == [(value, ttl) for value in values])
            self.drop(rows)
            for value in values if action != "DELETE" else ():
                require(record_type != "TXT" or value.startswith('"'))
                self.insert(label, record_type, value, ttl)
        return "<R><ChangeInfo><Id>/change/1</Id><Status>PENDING</Status></ChangeInfo></R>"


class Namecheap(Vendor):
    """Its only write replaces the whole zone, and has no parameter for a record's dynamic DNS."""

    hosts = ("api.namecheap.com",)
    options = {"vendor": "namecheap", "auth_username": "made-up", "auth_token": TOKEN}
    min_ttl = 60
    lists_final_dot = True
    routes = {"POST /xml.response": "call"}

    def call(self, request):
        parameters = request.query | dict(parse_qsl(request.body or ""))
        result = '<DomainGetInfoResult IsOwner="true"/>'
        if parameters["Command"].endswith("getHosts"):
            result = f"<DomainDNSGetHostsResult>{''.join(map(self._of, self._hosts()))}</DomainDNSGetHostsResult>"
        if parameters["Command"].endswith("setHosts"):
            self._replace(parameters)
        start = '<ApiResponse Status="OK" xmlns="http://api.namecheap.com/xml.response">'
        return f"{start}<CommandResponse>{result}</CommandResponse></ApiResponse>"

    def _hosts(self):
        return [row for row in self.rows if (row.label, row.type) != ("@", "NS")]

    def _of(self, row):
        fields = {"HostId": row.id, "Name": row.label, "Type": row.type, "Address": row.data, "TTL": row.ttl}
        fields |= {"MXPref": 10, "IsDDNSEnabled": str(row.extra.get("is_dynamic", False)).lower()}
        return f"<host {' '.join(f'{key}={quoteattr(str(value))}' for key, value in fields.items())}/>"

    def _replace(self, parameters):
        self.drop(self._hosts())
        for number in [key.removeprefix("RecordType") for key in parameters if key.startswith("RecordType")]:
            record_type = parameters[f"RecordType{number}"]
            data = parameters[f"Address{number}"]
            data = data if record_type == "TXT" else self.spell(record_type, data.removesuffix("."))
            self.insert(parameters.get(f"HostName{number}", "@"), record_type, data, int(parameters[f"TTL{number}"]))


def intercept(monkeypatch, vendor):
    """Send all requests of this process to a mock."""

    def exchange(request):
        body = request.body.decode() if isinstance(request.body, bytes) else request.body
        status, reply = vendor.respond(request.method, request.url, body)
        return status, (reply if isinstance(reply, str) else json.dumps(reply)).encode()

    def send_with_requests(_adapter, request, **_options):
        response = requests.Response()
        response.status_code, content = exchange(request)
        response.reason = HTTPStatus(response.status_code).phrase
        response.raw = io.BytesIO(content)
        return response

    def send_with_botocore(_session, request):
        status, content = exchange(request)
        return AWSResponse(request.url, status, {}, SimpleNamespace(stream=lambda: [content]))

    def no_network(*arguments, **_options):
        raise AssertionError(f"a request has missed the mock: {arguments}")

    monkeypatch.setattr(requests.adapters.HTTPAdapter, "send", send_with_requests)
    monkeypatch.setattr(URLLib3Session, "send", send_with_botocore)
    monkeypatch.setattr(socket, "getaddrinfo", no_network)
    monkeypatch.setattr(socket.socket, "connect", no_network)
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setattr(tldextract, "extract", _OFFLINE_SUFFIXES)


_OFFLINE_SUFFIXES = tldextract.TLDExtract(suffix_list_urls=(), cache_dir=None)
