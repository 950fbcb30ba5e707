"""The kind DNSZone."""

from collections.abc import Iterator

from windlass import Obj
from windlass.kinds import (
    AGE,
    ApiObject,
    Bool,
    Column,
    Condition,
    FieldError,
    Int,
    KindDefinition,
    ListOf,
    MapOf,
    Nested,
    ObjectSchema,
    Str,
    Strategy,
    invalid,
)
from windlass_dns.addresses import is_address, is_host, is_wildcard, is_within, split_server
from windlass_dns.names import ALL_NAMESPACES, FINISHED, PENDING, PUBLISHED, STATES, ZONES


class ZoneSpec(ObjectSchema):
    """How a zone is changed, and for whom."""

    provider = Str("`rfc2136`, `lexicon`, or the provider of another plugin.", required=True)
    options = MapOf("The provider's options, except credentials.", Str("A value."))
    secret_name = Str("A Secret in kube-system, whose keys are further options.")
    namespaces = ListOf("The namespaces that may use hosts without a wildcard.", Str("A namespace, or `*` for all."))
    wildcard_namespaces = ListOf(
        "The namespaces that may also use wildcards. They can get a certificate for any host that no other namespace "
        "or cluster has.",
        Str("A namespace."),
    )
    ingress_addresses = ListOf(
        "Where the hosts of Ingresses lead, such as a router's public address. The default is each Ingress's status.",
        Str("An IP address, or a single host name."),
    )
    ttl_seconds = Int("The TTL of new records.", default=300, minimum=1, maximum=86400)
    trial_domain = Str(
        "The name below which the provider is tried, for credentials that may change only a part of the zone. "
        "The default is the zone's domain."
    )
    delegated_domains = ListOf(
        "Other domains, whose `_acme-challenge` names are CNAMEs into this zone. Their hosts get only certificates.",
        Str("A domain."),
    )
    nameservers = ListOf(
        "The servers that must have a challenge before the CA is called. The default is the zone's NS records.",
        Str("HOST or HOST:PORT."),
    )
    resolvers = ListOf(
        "The resolvers that look up NS records and delegations. The default is those of the manager's machine.",
        Str("ADDRESS or ADDRESS:PORT."),
    )
    propagation_seconds = Int("How long the servers may take to get a challenge.", default=300, minimum=1, maximum=3000)
    take_over_from = ListOf("Other owners whose records this cluster takes over.", Str("Their `status.owner`."))
    keep_records = Bool("Whether the records stay when this object is deleted.")


class HostStatus(ObjectSchema):
    """A host that a namespace holds, and that may have records."""

    name = Str("The host.", required=True)
    namespace = Str("The namespace that holds it.", required=True)
    state = Str("The result of the last sync.", enum=STATES, required=True)
    message = Str("Its records, or why it has none.")
    certifiable = Bool("Whether the namespace may get a certificate for it with DNS-01.")
    untouched = Bool("Whether the cluster has never written a record for it.")


class Rejection(ObjectSchema):
    """A host that a namespace requests and does not get."""

    name = Str("The host.", required=True)
    namespace = Str("The namespace.", required=True)
    message = Str("The reason.", required=True)


class ChallengeStatus(ObjectSchema):
    """A TXT record for a certificate authority."""

    id = Str("Identifies the request for it.", required=True)
    name = Str("The record's name.", required=True)
    value = Str("Its text.", required=True)
    state = Str("A finished one is being removed.", enum=(PENDING, PUBLISHED, FINISHED), required=True)
    error = Str("Why the last attempt failed.")


class TrialStatus(ObjectSchema):
    """The trial of the provider's operations, which comes before any other change."""

    name = Str("The trial's records are at and below this name.", required=True)
    has_records = Bool("Whether some of them may exist.")
    passed = Str("A digest of the settings with which the trial has passed.")


class ZoneStatus(ObjectSchema):
    """What the cluster has in a zone."""

    owner = Str("Identifies this cluster in the zone's markers.")
    authorities = ListOf("The CAs of the cluster that has this ID.", Str("The start of a digest."))
    observed_generation = Int("The generation that the hosts were checked against.")
    error = Str("Why the zone cannot be changed.")
    trial = Nested("The trial of the provider.", TrialStatus)
    hosts = ListOf("The hosts that namespaces hold.", HostStatus)
    rejected = ListOf("The first of the hosts that were rejected.", Rejection)
    challenges = ListOf("The challenges of current orders.", ChallengeStatus)
    conditions = ListOf("`DeletionBlocked` has what a deleted zone waits for.", Condition)


class DNSZone(ApiObject):
    """A DNS zone in which the cluster publishes records. Its name is the zone's domain."""

    spec = Nested("How the zone is changed, and for whom.", ZoneSpec, required=True)
    status = Nested("What the cluster has in it.", ZoneStatus)


def _published(zone: Obj, _now: object) -> str:
    hosts = zone.get("status", {}).get("hosts", ())
    return f"{sum(host['state'] == PUBLISHED for host in hosts)}/{len(hosts)}"


class ZoneStrategy(Strategy):
    """Validates names and addresses."""

    has_generation = True
    columns = (
        Column("Provider", lambda zone, _now: zone["spec"]["provider"]),
        Column("Published", _published),
        Column("Error", lambda zone, _now: zone.get("status", {}).get("error", "")),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Return the mistakes in the names and addresses of `spec`."""
        return list(_mistakes(obj["metadata"].get("name", ""), obj["spec"]))


def _mistakes(zone_name: str, spec: Obj) -> Iterator[FieldError]:
    trial_domain = spec.get("trialDomain")
    if trial_domain and not (_is_name(trial_domain) and is_within(trial_domain, zone_name)):
        yield invalid("spec.trialDomain", trial_domain, f"must be a name in {zone_name}, without a final dot")
    if ALL_NAMESPACES in spec.get("wildcardNamespaces", ()):
        yield invalid("spec.wildcardNamespaces", ALL_NAMESPACES, "must list each namespace by name")
    for domain in spec.get("delegatedDomains", ()):
        if not _is_name(domain):
            yield invalid("spec.delegatedDomains", domain, "must be a domain in lower case, without a final dot")
    targets = spec.get("ingressAddresses", ())
    for target in targets:
        if not is_address(target) and (len(targets) > 1 or not _is_name(target)):
            yield invalid("spec.ingressAddresses", target, "must be IP addresses, or a single host name")
    for field in ("nameservers", "resolvers"):
        for server in spec.get(field, ()):
            yield from _server_mistakes(field, server)


def _server_mistakes(field: str, server: str) -> Iterator[FieldError]:
    try:
        host, _port = split_server(server)
    except ValueError as error:
        yield invalid(f"spec.{field}", server, str(error))
        return
    if field == "resolvers" and not is_address(host):
        yield invalid("spec.resolvers", server, "must be an IP address, with or without a port")


def _is_name(text: str) -> bool:
    return is_host(text) and not is_wildcard(text)


KIND = KindDefinition.of(ZONES, DNSZone, strategy=ZoneStrategy(), subresources=("status",))
