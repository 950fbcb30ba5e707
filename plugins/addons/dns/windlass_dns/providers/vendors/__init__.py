"""Reads and changes a zone through one of lexicon's modules. Only the process of `lexicon_process.py` imports this.

The modules differ in how they spell an apex, a wildcard and a CNAME, and some rewrite records that they were not asked
to change. So for the most used vendors, the module only authenticates and sends the requests that a class here builds.

- `api.py` has the interface and the spellings.
- `single_records.py` is for APIs that change one record at a time, and for every vendor without a class of its own.
- `record_sets.py` is for APIs that replace all values of a name and type.
"""

from typing import Any

from windlass_dns.providers.vendors import record_sets, single_records
from windlass_dns.providers.vendors.api import VendorApi

APIS: dict[str, type[VendorApi]] = {
    "azure": record_sets.Azure,
    "cloudflare": single_records.Cloudflare,
    "digitalocean": single_records.DigitalOcean,
    "gandi": record_sets.Gandi,
    "godaddy": record_sets.GoDaddy,
    "googleclouddns": record_sets.GoogleCloudDns,
    "hetzner": record_sets.Hetzner,
    "ovh": single_records.Ovh,
    "route53": record_sets.Route53,
}


def api_for(module: Any, ttl_seconds: int) -> VendorApi:
    """Return the API of an instance of lexicon's `Provider`."""
    return APIS.get(module.provider_name, single_records.AnyVendor)(module, ttl_seconds)
