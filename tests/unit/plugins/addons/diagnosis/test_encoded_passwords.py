"""A password is hidden whether it is percent-encoded or not: a program may log either form."""

from urllib.parse import quote, quote_plus

import pytest

from windlass import ConfigError
from windlass.api.config import store_authorities
from windlass.store.zookeeper.url import split_url
from windlass_cluster.commands.config import _plain
from windlass_cluster.resolving.pip_process import without_credentials

# No beginning of them is a word of its own, which the redactor could hide by chance.
PASSWORDS = ["q@zebra/7#x", "q zebra+7", "ÄÖzebra€7"]
STORED_FORMS = {
    "user info": lambda password: f"postgres://me:{quote(password, safe='')}@db:5432/shop",
    "query": lambda password: f"postgres://db/shop?password={quote_plus(password)}&ssl=on",
    "alone": lambda password: password,
}


@pytest.mark.parametrize("password", PASSWORDS)
@pytest.mark.parametrize("form", STORED_FORMS)
def test_the_diagnosis_hides_every_form_of_a_password(crash, password, form):
    for logged in (password, quote(password, safe=""), quote_plus(password)):
        log = f"login with {logged} failed"
        problem = crash(log, secret={"URL": STORED_FORMS[form](password)}, ended={"message": log})
        assert "log: login with <hidden> failed" in problem.evidence
        assert "zebra" not in str(problem)


@pytest.mark.parametrize("password", [quote(password, safe="") for password in PASSWORDS])
def test_urls_are_shown_without_an_encoded_password(password):
    store = f"zookeeper://me:{password}@zk:2181/shop"
    assert _plain({"stores": [store]}) == {"stores": ["zookeeper://me:***@zk:2181/shop"]}
    assert store_authorities(store) == ("zk:2181",)
    assert without_credentials(f"at https://me:{password}@example.com/a?key={password}") == "at https://example.com/a"
    with pytest.raises(ConfigError, match=r"^store 'zk:2181/shop\?'"):
        split_url(f"{store}?")
