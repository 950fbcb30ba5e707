"""What `windlass machines add` decides before it changes a machine."""

import sys
from dataclasses import replace

import pytest

from tests.support.bundles import placeholder_wheel, write_bundle
from tests.support.command_line import run_windlass
from windlass import WindlassError
from windlass_cluster.wheelhouse import Platform, running_release
from windlass_machines.adding import installers
from windlass_machines.adding.checks import Needs, find_problems, parse_facts
from windlass_machines.adding.installers import Installers
from windlass_machines.adding.ssh import MachineError, safety_settings, split_port
from windlass_machines.embedded.contents import Bundle

NEEDS = Needs("0.6.0", "https://192.0.2.1:6443", "", service=True)
PRINTED = ["system=Linux", "machine=aarch64", "glibc=glibc 2.36", "free=9000000", "time=1000"]
PRINTED += ["connection=source=192.0.2.2", "has=systemd", "has=ip", "has=nft", "has=dnf"]
PRINTED += ["python=3.15 /usr/bin/python3", "python=3.14 /usr/bin/python3.14", "python=3.14 /usr/local/bin/python3.14"]
FACTS = parse_facts(["Welcome!", *(f"windlass-fact {line}" for line in PRINTED)], now=1010)
ARM = Platform("aarch64", "3.14")


def test_a_suitable_machine_has_no_problem_and_its_first_usable_python_is_chosen():
    assert list(find_problems(FACTS, NEEDS)) == []
    assert FACTS.platforms == [Platform("aarch64", "3.14", "2.36")]
    assert FACTS.source == "192.0.2.2"
    assert FACTS.pythons["3.14"] == "/usr/bin/python3.14"


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"system": "Darwin"}, "it runs Darwin"),
        ({"machine": "armv7l"}, "unsupported platform 'armv7l'"),
        ({"glibc": ""}, "it lacks glibc"),
        ({"pythons": {}}, "it lacks Python 3.14; install its distribution's python3.14, or run `UV_"),
        ({"pythons": {"3.11": "/usr/bin/python3"}}, "it lacks Python 3.14, and has only 3.11; install"),
        ({"pythons": {"3.15": "/usr/bin/python3"}}, "has only 3.15 (a later version needs glibc 2.39 for the library"),
        ({"has": {"systemd", "dnf"}}, "it lacks ip and nft; run `dnf install iproute nftables` there"),
        ({"has": {"systemd", "ip"}}, "install the equivalent of Debian's nftables"),
        ({"has": {"ip", "nft"}}, "pass --no-service"),
        ({"free_mib": 499}, "/opt has 499 MiB free"),
        ({"unreachable": "timed out"}, "cannot connect to https://192.0.2.1:6443 (timed out)"),
        ({"clock_difference_seconds": -3600}, "differs from this machine's by 60 minutes"),
        ({"windlass": "/usr/local/bin/windlass", "release": "0.5.0"}, "is Windlass 0.5.0, but this machine has 0.6.0"),
    ],
)
def test_each_lack_is_named_with_its_remedy(changes, expected):
    (problem,) = find_problems(replace(FACTS, **changes), NEEDS)
    assert expected in problem


def test_a_later_python_is_enough_with_a_recent_glibc():
    facts = replace(FACTS, glibc="2.39", pythons={"3.11": "/usr/bin/python3.11", "3.15": "/usr/bin/python3"})
    assert list(find_problems(facts, NEEDS)) == []
    assert facts.platforms == [Platform("aarch64", "3.15", "2.39")]


def test_a_failed_connection_has_no_source_address():
    facts = parse_facts(["windlass-fact connection=TimeoutError: timed out", "windlass-fact time=1"], now=1)
    assert (facts.unreachable, facts.source) == ("TimeoutError: timed out", "")


def test_a_missing_configuration_file_is_named():
    (problem,) = find_problems(FACTS, replace(NEEDS, config="/etc/windlass.toml"))
    assert "it lacks the configuration file /etc/windlass.toml" in problem


def test_a_machine_that_has_the_release_needs_no_python_and_no_space():
    facts = replace(FACTS, windlass="/usr/local/bin/windlass", release="0.6.0", pythons={}, free_mib=1)
    assert list(find_problems(facts, NEEDS)) == []


def test_an_account_that_runs_no_command_is_reported():
    with pytest.raises(MachineError, match="did not run the check"):
        parse_facts(['Please login as the user "ubuntu"'], now=0)


@pytest.mark.parametrize(("configured", "is_overridden"), [("false", True), ("accept-new", False), ("true", False)])
def test_host_keys_are_checked_whatever_the_configuration_says(configured, is_overridden):
    settings = safety_settings({"stricthostkeychecking": configured})
    assert ("StrictHostKeyChecking=ask" in settings) == is_overridden


@pytest.mark.parametrize(
    ("given", "login", "options"),
    [
        ("web", "web", []),
        ("web:2222", "web", ["-p", "2222"]),
        ("root@192.0.2.2:2222", "root@192.0.2.2", ["-p", "2222"]),
        ("me@example.org@web:22", "me@example.org@web", ["-p", "22"]),
        ("root@[2001:db8::2]:2222", "root@2001:db8::2", ["-p", "2222"]),
        ("[2001:db8::2]", "2001:db8::2", []),
        ("root@2001:db8::2", "root@2001:db8::2", []),
        ("ssh://root@web:2222", "ssh://root@web:2222", []),
    ],
)
def test_a_destination_may_have_a_port(given, login, options):
    assert split_port(given) == (login, options)


@pytest.mark.parametrize("given", ["web:", "web:ssh", "web:0", "root@web:65536", "web:/srv"])
def test_a_bad_port_is_rejected_with_an_example(given):
    with pytest.raises(MachineError, match="is not a port; name a machine as in"):
        split_port(given)


@pytest.mark.parametrize(
    ("arguments", "error"),
    [("a b --node-name x", "are for one machine"), ("a --server http://a:1", "expected an address with a port")],
)
def test_bad_options_are_rejected(arguments, error):
    result = run_windlass(f"machines add {arguments}")
    assert result.exit_code == 2
    assert error in result.stderr


def bundle_of(path, release):
    return write_bundle(path, placeholder_wheel(path.parent, "1"), release, platforms=[ARM, Platform("x86_64", "3.14")])


@pytest.fixture
def without_index(monkeypatch, tmp_path):
    def fail(*_):
        raise WindlassError("no index")

    monkeypatch.setattr(installers, "collect_wheels", fail)
    monkeypatch.setattr(sys, "prefix", str(tmp_path))


@pytest.mark.usefixtures("without_index")
class TestInstallers:
    def test_the_kept_bundle_provides_an_installer_for_only_that_platform(self, tmp_path):
        bundle_of(tmp_path / "windlass.bundle", running_release())
        path = Installers(None, tmp_path).provide(ARM)
        assert list(map(str, Bundle.read(path).manifest.targets)) == ["Python 3.14 on aarch64"]

    def test_a_bundle_for_a_newer_glibc_serves_a_machine_that_has_it(self, tmp_path):
        platform = Platform("aarch64", "3.14", "2.36")
        wheel = placeholder_wheel(tmp_path, "1")
        path = write_bundle(tmp_path / "site.bundle", wheel, running_release(), platforms=[platform])
        assert Bundle.read(Installers(path, tmp_path).provide(FACTS.platforms[0])).manifest.glibc == "2.36"

    def test_the_python_is_the_oldest_unless_the_bundle_is_for_another(self, tmp_path):
        older, newer = platforms = replace(FACTS, glibc="2.41").platforms
        wheel = placeholder_wheel(tmp_path, "1")
        path = write_bundle(tmp_path / "site.bundle", wheel, running_release(), platforms=[newer])
        assert (older.python, newer.python) == ("3.14", "3.15")
        assert Installers(None, tmp_path).choose(platforms) == older
        assert Installers(path, tmp_path).choose(platforms) == newer

    def test_a_kept_bundle_of_another_release_is_not_installed(self, tmp_path):
        bundle_of(tmp_path / "windlass.bundle", "0.1.0")
        with pytest.raises(MachineError, match=r"no index\n.*windlass bundle --platform aarch64 --python 3\.14"):
            Installers(None, tmp_path).provide(ARM)

    def test_a_given_bundle_must_have_this_release(self, tmp_path):
        with pytest.raises(WindlassError, match=r"has Windlass 0\.1\.0, but this machine has"):
            Installers(bundle_of(tmp_path / "old.bundle", "0.1.0"), tmp_path)

    @pytest.mark.parametrize("platform", [Platform("aarch64", "3.15"), Platform("aarch64", "3.14", "2.28")])
    def test_a_given_bundle_must_have_the_platform(self, tmp_path, platform):
        with pytest.raises(MachineError, match="the bundle is not for"):
            Installers(bundle_of(tmp_path / "site.bundle", running_release()), tmp_path).provide(platform)
