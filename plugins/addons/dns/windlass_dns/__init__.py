"""Publishes DNS records for Ingresses and LoadBalancer Services, and answers DNS-01 challenges.

Five rules keep it from harming a zone that it shares with people and with other clusters:

- A provider gets no real name before it has performed each operation on names of a trial (`trial.py`).
- A host belongs to one namespace (`claims.py`, `tenancy.py`). A DNSZone's status lists the holders.
- A record is removed only if a TXT record, its *marker*, names it and this cluster (`ownership.py`). Nothing is
  concluded from what a list lacks, and a zone is never listed as a whole.
- Nothing is written below a delegation, or where it would hide a third-party wildcard (`surroundings.py`).
- A name is in the status before the provider gets it, and a marker exists before its record. Removal goes the other
  way, so a crash at any step leaves nothing that the next leader cannot find (`journal.py`).

One worker makes all changes to a zone (`zone_sync.py`), because many vendors rewrite a whole set of records to add one.
The solver (`solver.py`) only queues its challenges in the status.

Other plugins add providers with the names below; see docs/extend/dns_providers.md.
"""

from windlass_dns.provider import DnsProvider, ProviderError, Record, Zone

__all__ = ["DnsProvider", "ProviderError", "Record", "Zone"]
