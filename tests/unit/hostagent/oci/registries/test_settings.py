"""The setting `registries`: its validation, its way to the runtime, and the checks of `doctor`."""

import pytest

from windlass import ConfigError
from windlass.plugin.interfaces.prerequisites import Level
from windlass.plugin.loading.config import validate_section
from windlass_hostagent.plugin import register_config_schema
from windlass_oci.registries.checks import check_docker, check_settings
from windlass_oci.registries.settings import Endpoint, RegistrySettings


def settings(environ=None, **section):
    written = {"windlass-hostagent": {"registries": section}}
    valid = validate_section("windlass-hostagent", register_config_schema(), written)
    return RegistrySettings.from_config(valid["registries"], environ or {})


def test_mirrors_come_before_the_registry():
    found = settings(
        mirrors={"index.docker.io": ["https://a.example/", "http://b.example:81/hub", "https://c.example/v2/hub"]},
        ca_files={"a.example": "/ca.pem"},
    )
    assert found.endpoints("docker.io") == [
        Endpoint("https://a.example/v2", "/ca.pem", is_mirror=True),
        Endpoint("http://b.example:81/v2/hub", is_mirror=True),
        Endpoint("https://c.example/v2/hub", is_mirror=True),
        Endpoint("https://registry-1.docker.io/v2"),
    ]


def test_plain_http_applies_to_one_port():
    found = settings(plain_http=["r.example:5000"])
    assert found.endpoints("r.example:5000") == [Endpoint("http://r.example:5000/v2")]
    assert found.endpoints("r.example") == [Endpoint("https://r.example/v2")]


@pytest.mark.parametrize(
    ("section", "message"),
    [
        ({"mirrors": {"https://r.example": []}}, "must be a lowercase HOST or HOST:PORT"),
        ({"mirrors": {"r.example": ["m.example"]}}, "such as https://mirror.example.com"),
        ({"mirrors": {"r.example": ["https://me:secret@m.example"]}}, "without a password"),
        ({"mirrors": {"r.example": ['https://m.example/"]\nx']}}, "must be a lowercase URL"),
        ({"mirrors": {"r.example": ["https://m.example:99999"]}}, "must be a lowercase URL"),
        ({"ca_files": {"../r": "/ca.pem"}}, "must be a lowercase HOST"),
        ({"ca_files": {"r.example": "ca.pem"}}, "must be an absolute path"),
        ({"plain_http": "r.example"}, "Not a valid list"),
        ({"proxy": "socks4://me:secret@p.example"}, "such as http://proxy.example.com:3128"),
        ({"no_proxy": ["a.example, b.example"]}, "one host, domain or CIDR per list item"),
        ({"mirror": {}}, "registries.mirror: Unknown field"),
    ],
)
def test_invalid_settings_are_rejected_without_showing_a_password(section, message):
    with pytest.raises(ConfigError, match=message) as raised:
        settings(**section)
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    ("entry", "url", "is_direct"),
    [
        ("r.example", "https://r.example/v2", True),
        ("r.example", "https://cdn.r.example/v2", True),
        ("r.example", "https://other.example/v2", False),
        (".r.example", "https://r.example/v2", False),
        ("*.r.example", "https://cdn.r.example/v2", True),
        ("r.example:443", "https://r.example/v2", True),
        ("r.example:443", "https://r.example:5000/v2", False),
        ("10.0.0.0/8", "http://10.1.2.3:5000/v2", True),
        ("10.0.0.0/8", "http://192.0.2.1/v2", False),
        ("[fd00::1]:5000", "https://[fd00::1]:5000/v2", True),
        ("*", "https://r.example/v2", True),
        ("r.example", "http://localhost:5000/v2", True),
    ],
)
def test_no_proxy(entry, url, is_direct):
    found = settings(proxy="http://p.example:3128", no_proxy=[entry]).proxy_for(url)
    assert found == (None if is_direct else "http://p.example:3128")


def test_the_proxy_may_be_socks():
    assert settings(proxy="socks5h://p.example").proxy_for("https://r.example") == "socks5h://p.example"


def test_the_environment_has_the_default_proxy():
    environ = {"https_proxy": "p.example:3128", "NO_PROXY": "a.example, b.example"}
    assert settings(environ).proxy_for("https://r.example") == "http://p.example:3128"
    assert settings(environ).proxy_for("http://r.example") is None
    assert settings(environ).proxy_for("https://b.example") is None
    assert settings(environ, proxy="").proxy_for("https://r.example") is None
    assert settings(environ).proxy_environment()["NO_PROXY"] == "a.example,b.example"


def test_doctor_names_a_bad_ca_file_and_hides_the_proxy_password(tmp_path):
    (tmp_path / "text").write_text("no certificate")
    files = {"a.example": str(tmp_path / "missing"), "b.example": str(tmp_path / "text")}
    missing, text, summary = check_settings(settings(ca_files=files, proxy="http://me:secret@p.example:3128"))
    assert (missing.level, text.level) == (Level.WARNING, Level.WARNING)
    assert missing.detail.endswith("missing cannot be loaded: No such file or directory")
    assert text.detail.endswith("it has no PEM certificate")
    assert summary.detail == "pulls use private CAs for a.example, b.example; the proxy p.example:3128"
    assert not list(check_settings(settings()))


def test_doctor_names_only_what_the_docker_daemon_lacks(tmp_path):
    wanted = settings(
        mirrors={"docker.io": ["https://m.example"]},
        ca_files={"a.example": "/ca.pem"},
        plain_http=["b.example", "localhost:5000"],
        proxy="http://p.example",
    )
    assert [one.detail.partition("lacks ")[2] for one in check_docker(wanted, {}, tmp_path)] == [
        "the mirror https://m.example",
        "the CA of a.example",
        "plain HTTP for b.example",
        "a proxy",
    ]
    (tmp_path / "a.example").mkdir()
    (tmp_path / "a.example" / "ca.crt").touch()
    daemon = {"Mirrors": ["https://m.example/"], "IndexConfigs": {"b.example": {"Secure": False}}}
    assert not list(check_docker(wanted, {"RegistryConfig": daemon, "HttpsProxy": "http://p.example"}, tmp_path))
