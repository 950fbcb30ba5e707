"""What stands in a znode instead of a Secret."""

import pytest

from windlass.store.encryption import Cipher, UndecryptableError

KEY, VALUE = "core/secrets/default/one", b'{"data":{"password":"Y2FuYXJ5"}}'


def test_only_the_same_credentials_and_key_open_it():
    stored = Cipher("a:b").encrypt(KEY, VALUE)
    assert b"data" not in stored
    assert Cipher("a:b").encrypt(KEY, VALUE) != stored
    assert Cipher("a:b").decrypt(KEY, stored) == VALUE
    for cipher, key, data in (
        (Cipher("a:c"), KEY, stored),
        (Cipher("a:b"), "core/secrets/other/one", stored),
        (Cipher("a:b"), KEY, stored[:-1]),
        (Cipher("a:b"), KEY, stored[:9]),
    ):
        with pytest.raises(UndecryptableError):
            cipher.decrypt(key, data)


@pytest.mark.parametrize(
    ("credentials", "key"), [("", KEY), ("a:b", "core/pods/default/one"), ("a:b", "core/secretsx/a/b")]
)
def test_values_that_need_no_encryption_are_unchanged(credentials, key):
    cipher = Cipher(credentials)
    assert cipher.encrypt(key, VALUE) is VALUE
    assert cipher.decrypt(key, VALUE) is VALUE


def test_values_of_older_releases_are_read():
    assert Cipher("a:b").decrypt(KEY, VALUE) == VALUE
