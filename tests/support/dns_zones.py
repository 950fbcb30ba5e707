"""Objects for the extension windlass-dns, and a provider that keeps its zone in memory."""

from windlass_dns import Record
from windlass_dns.names import ACME_ANNOTATION, HOSTS_ANNOTATION, ZONES

DOMAIN = "example.test"
ADDRESS = "192.0.2.1"


class MemoryProvider:
    """Raises `error` while that is set. With `writes_left`, it fails after so many records, as a crash would."""

    def __init__(self, *records):
        self.records = set(records)
        self.error = None
        self.writes_left = None
        self.calls = 0

    def list_records(self, name):
        self.calls += 1
        if self.error:
            raise self.error
        return [record for record in self.records if record.name == name]

    def change_records(self, remove, add):
        self.calls += 1
        assert self.records.issuperset(remove)
        assert self.records.isdisjoint(add)
        for record in [*remove, *add]:
            if self.writes_left == 0:
                raise OSError("interrupted")
            if self.writes_left:
                self.writes_left -= 1
            self.records ^= {record}

    def addresses(self):
        """Return the records except texts, each as `NAME TYPE VALUE`."""
        return {" ".join(record) for record in self.records if record.type != "TXT"}


def a_record(host, address=ADDRESS):
    return Record(host, "A", address)


def zone(domain=DOMAIN, **spec):
    spec = {"provider": "memory", "namespaces": ["*"], "wildcardNamespaces": ["default"], **spec}
    return {"apiVersion": ZONES.api_version, "kind": "DNSZone", "metadata": {"name": domain}, "spec": spec}


def ingress(name, *hosts, namespace="default", secured=()):
    obj = {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"ingressClassName": "nginx", "rules": [{"host": host} for host in hosts]},
    }
    if secured:
        obj["metadata"]["annotations"] = {ACME_ANNOTATION: "true"}
        obj["spec"]["tls"] = [{"hosts": list(secured), "secretName": f"{name}-tls"}]
    return obj


def service(name, hosts, *, namespace="default", service_type="LoadBalancer"):
    metadata = {"name": name, "namespace": namespace, "annotations": {HOSTS_ANNOTATION: hosts}}
    spec = {"type": service_type, "ports": [{"port": 80}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


def with_external_dns(obj, prefix="external-dns.alpha.kubernetes.io", **values):
    """Add external-dns's annotations to an object."""
    obj["metadata"].setdefault("annotations", {}).update({f"{prefix}/{name}": value for name, value in values.items()})
    return obj


def set_address(cluster, resource, name, *addresses, namespace="default"):
    """Write an object's status as an ingress or a load balancer would."""
    status = {"status": {"loadBalancer": {"ingress": [{"ip": address} for address in addresses]}}}
    cluster.run(lambda client: client.patch(resource, name, status, namespace, subresource="status"))
