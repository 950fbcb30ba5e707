"""The conformance suite for DNS providers. Subclass `ProviderConformance` and provide the fixture `provider`.

Each test uses names of its own under `domain`, and removes its records afterwards, so the zone may be a real one.
"""

import uuid
from collections.abc import Iterator

import pytest

from windlass_dns.provider import DnsProvider, Record

TYPES = ("A", "AAAA", "CNAME", "TXT")
MARKER = "windlass-owner=5f0c,AAAA=2001:db8::1"
DIGEST = "-LoqXcYV8q5ONbJQxbmR7SCTNo3tiAXDfowyjxAjEu_"


class _Editor:
    """Calls a provider as the extension does, and remembers what it has added."""

    def __init__(self, provider: DnsProvider) -> None:
        self._provider = provider
        self._added: list[Record] = []

    def read(self, name: str) -> set[Record]:
        return {record for record in self._provider.list_records(name) if record.type in TYPES}

    def add(self, *records: Record) -> None:
        self.change([], list(records))

    def change(self, remove: list[Record], add: list[Record]) -> None:
        self._added += add
        self._provider.change_records(remove, add)

    def clean_up(self) -> None:
        for name in {record.name for record in self._added}:
            left = sorted(self.read(name).intersection(self._added))
            if left:
                self._provider.change_records(left, [])


class ProviderConformance:
    """What the extension expects of every `DnsProvider`."""

    domain = "example.test"
    """The zone of the fixture `provider`."""
    delegated_name = ""
    """A name that has NS records, for a service that hides those of the zone itself."""

    @pytest.fixture
    def editor(self, provider: DnsProvider) -> Iterator[_Editor]:
        """Wrap the provider, and remove the test's records afterwards."""
        editor = _Editor(provider)
        yield editor
        editor.clean_up()

    @pytest.fixture
    def name(self) -> str:
        """Return a name that has no records."""
        return f"test-{uuid.uuid4().hex[:8]}.{self.domain}"

    def test_an_unknown_name_has_no_records(self, editor: _Editor, name: str) -> None:
        """That is no error."""
        assert editor.read(name) == set()

    @pytest.mark.parametrize(
        ("record_type", "value"),
        [("A", "192.0.2.1"), ("AAAA", "2001:db8::1"), ("CNAME", "lb.example.net"), ("TXT", MARKER), ("TXT", "x" * 255)],
        ids=["A", "AAAA", "CNAME", "TXT", "longest-TXT"],
    )
    def test_a_record_is_listed_as_it_was_added(self, editor: _Editor, name: str, record_type: str, value: str) -> None:
        """A value has no quotes and no final dot."""
        record = Record(name, record_type, value)
        editor.add(record)
        assert editor.read(name) == {record}

    def test_adding_keeps_the_other_values(self, editor: _Editor, name: str) -> None:
        """The challenges of a host and of its wildcard have the same name."""
        first = Record(f"_acme-challenge.{name}", "TXT", DIGEST)
        second = first._replace(value=DIGEST.swapcase())
        editor.add(first)
        editor.add(second)
        assert editor.read(first.name) == {first, second}

    def test_removing_keeps_the_other_values_and_types(self, editor: _Editor, name: str) -> None:
        """They may belong to somebody else."""
        removed = Record(name, "A", "192.0.2.1")
        kept = {Record(name, "A", "192.0.2.10"), Record(name, "AAAA", "2001:db8::1"), Record(name, "TXT", DIGEST)}
        editor.add(removed, *kept)
        editor.change([removed], [])
        assert editor.read(name) == kept

    def test_the_last_record_can_be_removed(self, editor: _Editor, name: str) -> None:
        """Some services need another request for an empty set."""
        record = Record(name, "TXT", MARKER)
        editor.add(record)
        editor.change([record], [])
        assert editor.read(name) == set()

    def test_removals_come_before_additions(self, editor: _Editor, name: str) -> None:
        """A CNAME cannot exist beside an address."""
        address = Record(name, "A", "192.0.2.1")
        alias = Record(name, "CNAME", "lb.example.net")
        editor.add(address)
        editor.change([address], [alias])
        assert editor.read(name) == {alias}

    def test_a_wildcard_is_an_ordinary_name(self, editor: _Editor, name: str) -> None:
        """Some services list `*` as an escape sequence."""
        record = Record(f"*.{name}", "A", "192.0.2.1")
        editor.add(record)
        assert editor.read(record.name) == {record}

    @pytest.mark.parametrize(("record_type", "value"), [("A", "192.0.2.1"), ("CNAME", "lb.example.net")])
    def test_a_wildcard_is_not_expanded(self, editor: _Editor, name: str, record_type: str, value: str) -> None:
        """A DNS query would return its records for every name that it covers."""
        editor.add(Record(f"*.{name}", record_type, value))
        assert editor.read(f"www.{name}") == set()

    def test_a_cname_is_not_followed(self, editor: _Editor, name: str) -> None:
        """A DNS query would also return the records of its target."""
        alias = Record(f"www.{name}", "CNAME", name)
        editor.add(Record(name, "A", "192.0.2.1"))
        editor.add(alias)
        assert editor.read(alias.name) == {alias}

    def test_a_name_does_not_have_the_records_below_it(self, editor: _Editor, name: str) -> None:
        """Some services search for a part of a name."""
        editor.add(Record(f"_windlass.{name}", "TXT", MARKER))
        assert editor.read(name) == set()

    def test_the_apex_has_the_name_of_the_zone(self, editor: _Editor) -> None:
        """Many services call it `@`."""
        record = Record(self.domain, "TXT", uuid.uuid4().hex)
        editor.add(record)
        assert record in editor.read(self.domain)

    def test_name_servers_are_listed(self, provider: DnsProvider) -> None:
        """Without them, the extension would publish hosts below a delegation, where no resolver finds them."""
        name = self.delegated_name or self.domain
        assert "NS" in {record.type for record in provider.list_records(name)}
