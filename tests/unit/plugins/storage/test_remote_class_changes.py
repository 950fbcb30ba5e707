"""What `windlass storage add` changes in an existing class."""

from windlass_storage.remote.classes import changed_class, new_class
from windlass_storage.remote.cli import _changed_share
from windlass_storage.remote.share import Share

SHARE = Share("nfs://old/export", "id", "ours", "vers=3")


def test_mount_options_are_kept_replaced_or_removed():
    for given, options in [((), "vers=3"), (("vers=4.2", "ro"), "vers=4.2,ro"), (("",), "")]:
        changed = _changed_share("nas", SHARE, "nfs://new/export", {"option": given})
        assert changed == Share("nfs://new/export", "id", "ours", options)


def test_another_spelling_of_the_address_changes_nothing():
    assert _changed_share("nas", SHARE, "nfs://old/export/", {"option": ()}) == SHARE


def test_replacement_keeps_what_an_administrator_has_set():
    existing = new_class("nas", SHARE, "Delete") | {"mountOptions": ["noatime"]}
    existing["metadata"] |= {"uid": "1", "labels": {"team": "a"}}
    moved = Share("nfs://new/export", "id", "ours")
    changed = changed_class(existing, moved, "Delete", has_secret=True)
    assert Share.of(changed["parameters"]) == moved
    assert changed["metadata"] == {"name": "nas", "labels": {"team": "a"}}
    assert changed["mountOptions"] == ["noatime"]
