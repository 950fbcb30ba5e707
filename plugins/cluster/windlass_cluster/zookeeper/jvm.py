"""Find the distribution's ZooKeeper, and configure the JVM of this machine's member.

Only the package's libraries are used: not its scripts, its configuration or its service.

A member listens only on the Node address, or on loopback with `--nodes`. All but the last three snapshots are purged
every hour.
"""

import os
import re
import zipfile
from contextlib import suppress
from pathlib import Path

from windlass.errors import ConfigError
from windlass.plugin.hostfs.packages import install_hint, package_manager
from windlass_cluster.hosts.host_network import find_program
from windlass_cluster.zookeeper.catching_up import MIN_SECONDS
from windlass_cluster.zookeeper.member_dir import (
    COMMON_NAME,
    KEY_STORE,
    STATIC_CONFIG,
    TRUST_STORE,
    MemberDir,
    write_if_changed,
)
from windlass_cluster.zookeeper.roster import Member, Role

JARS = Path("/usr/share/java")
LIBRARIES = ("slf4j-simple", "zookeeper", "netty-codec", "netty-resolver", "netty-transport-native-unix-common")
"""The manifest of zookeeper.jar names the others. The first logging backend on the class path is used."""
MINIMUM_VERSION = (3, 8)
DIFF_SYNC_FIXES: dict[tuple[int, ...], int] = {(3, 8): 4, (3, 9): 2}
"""The first patch release of each series with the fix of ZOOKEEPER-4785."""
PREFERRED_VERSION = (3, 9, 4)
"""ZOOKEEPER-4394 is fixed in 3.9.3, and ZOOKEEPER-4925, which that fix caused, in 3.9.4."""
UPGRADE = "no action is needed; with ZooKeeper 3.9.4 or later, members catch up faster"
SNAPSHOT_SYNC = "-Dzookeeper.forceSnapshotSync=true"
"""A member then catches up from a snapshot, which is on disk before it records the new epoch, and never from a diff."""
PACKAGES = ("libzookeeper-java", "default-jre-headless")
ALTERNATIVES = "use Debian 12, Ubuntu 24.04 or later, or pass the URL of your own ensemble"
MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
OPTIONS_VARIABLE = "WINDLASS_ZOOKEEPER_JVM_OPTIONS"
JVM_OPTIONS = (
    # The heap starts small, and may grow to a quarter of the memory of the machine or its cgroup.
    "-Xms48m",
    "-XX:MaxRAMPercentage=25",
    # Written data is long-lived and is copied once in a pause, so a small young generation keeps the pauses short.
    "-Xmn16m",
    "-XX:+UseSerialGC",
    "-XX:+ExitOnOutOfMemoryError",
    "-XX:-UsePerfData",
    "-XX:+DisableAttachMechanism",
    # Members are known by address. A reverse lookup could wait for a DNS server that is down.
    "-Djdk.net.hosts.file=/dev/null",
    # A follower tries five times to reach a new leader. By default, it gives up on a busy one after half a second.
    "-Dzookeeper.leaderConnectDelayDuringRetryMs=500",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
    "-Dorg.slf4j.simpleLogger.showDateTime=true",
    "-Dorg.slf4j.simpleLogger.dateTimeFormat=yyyy-MM-dd'T'HH:mm:ss.SSSXXX",
    "-Dorg.slf4j.simpleLogger.showShortLogName=true",
    "-Dorg.slf4j.simpleLogger.showThreadName=false",
    # It would log a stack trace for each attempt to reach a member that is down.
    "-Dorg.slf4j.simpleLogger.log.org.apache.zookeeper.server.quorum.QuorumCnxManager=error",
)
SETTINGS = {
    # A silent leader is replaced after tickTime * syncLimit.
    "tickTime": 1000,
    "syncLimit": 5,
    # It would default to initLimit, which grows with the data.
    "connectToLearnerMasterLimit": MIN_SECONDS,
    # Closing a TLS socket blocks while its peer is powered off, which would delay the election by minutes.
    "leader.closeSocketAsync": "true",
    "learner.closeSocketAsync": "true",
    # A member without a quorum would otherwise back off to one attempt per minute.
    "fastleader.maxNotificationInterval": 2000,
    "tcpKeepAlive": "true",
    "standaloneEnabled": "false",
    "reconfigEnabled": "true",
    "dataDir": "./data",
    # Logs are purged only with their snapshots, and the default lets each grow to 4 GB.
    "snapSizeLimitInKb": 256 << 10,
    "autopurge.purgeInterval": 1,
    "autopurge.snapRetainCount": 3,
    "maxClientCnxns": 0,
    "maxSessionTimeout": 60_000,
    "admin.enableServer": "false",
    "jmx.log4j.disable": "true",
    "4lw.commands.whitelist": "srvr",
    "serverCnxnFactory": "org.apache.zookeeper.server.NettyServerCnxnFactory",
    "X509AuthenticationProvider.superUser": f"CN={COMMON_NAME}",
    "sslQuorum": "true",
    # Only members have certificates of this CA, and one with several addresses may connect from any of them.
    "ssl.quorum.hostnameVerification": "false",
}


def check_installed() -> None:
    """Raise ConfigError unless this machine has Java and a recent ZooKeeper."""
    version = installed_version()
    if not version or not find_program("java"):
        # Only Debian's package has the jars under the names in LIBRARIES.
        fix = install_hint(*PACKAGES) if package_manager() == "apt" else ALTERNATIVES
        raise ConfigError(f"--store zookeeper needs ZooKeeper and Java on each control plane; {fix}")
    if version < MINIMUM_VERSION:
        raise ConfigError(
            f"--store zookeeper needs ZooKeeper {_dotted(MINIMUM_VERSION)} or later, but {JARS} has "
            f"{_dotted(version[:2])}; {ALTERNATIVES}"
        )


def installed_version() -> tuple[int, ...]:
    """Return the version of zookeeper.jar: () if it is missing, and (0,) if it is too old to record one."""
    with suppress(OSError, zipfile.BadZipFile), zipfile.ZipFile(JARS / "zookeeper.jar") as jar:
        properties = zipfile.Path(jar, "META-INF/maven/org.apache.zookeeper/zookeeper/pom.properties")
        text = properties.read_text() if properties.exists() else ""
        found = re.search(r"^version=(\d+)\.(\d+)(?:\.(\d+))?", text, re.MULTILINE)
        return tuple(map(int, found.groups("0"))) if found else (0,)
    return ()


def _diff_sync_defect(version: tuple[int, ...]) -> str:
    """Return the defect by which a member of this version can lose writes when it catches up from a diff, or ''."""
    if version == (3, 9, 3):
        return "ZOOKEEPER-4925"
    if version[:2] in DIFF_SYNC_FIXES and version[2] < DIFF_SYNC_FIXES[version[:2]]:
        return "ZOOKEEPER-4785"
    return ""


def describe_defects(version: tuple[int, ...]) -> str:
    """Return what the known defects of a version mean for the built-in ensemble, or '' if it has none. Pure."""
    defect = _diff_sync_defect(version)
    if defect:
        return (
            f"version {_dotted(version)} can lose writes when a member catches up ({defect}). Windlass avoids that by "
            "copying all data instead, which makes elections slower"
        )
    if version < PREFERRED_VERSION:
        return f"in version {_dotted(version)}, a member may need several attempts to catch up (ZOOKEEPER-4394)"
    return ""


def _dotted(version: tuple[int, ...]) -> str:
    return ".".join(map(str, version)) if any(version) else "an older one"


def command() -> list[str]:
    """Return the JVM's command, which must run in the member's directory."""
    class_path = ":".join(str(JARS / f"{name}.jar") for name in LIBRARIES)
    workarounds = [SNAPSHOT_SYNC] if _diff_sync_defect(installed_version()) else []
    options = [*JVM_OPTIONS, *workarounds, *os.environ.get(OPTIONS_VARIABLE, "").split()]
    return [find_program("java") or "java", *options, "-cp", class_path, MAIN, f"./{STATIC_CONFIG}"]


def configure(member_dir: MemberDir, copy_seconds: int = MIN_SECONDS) -> None:
    """Write the files that the JVM reads when it starts."""
    own = member_dir.member
    if own.id not in member_dir.roles:
        # ZooKeeper does not start without its own line. The leader's configuration replaces this one.
        member_dir.create(
            own, member_dir.roster, [*member_dir.dynamic_config.read_text().split(), own.config_line(Role.VOTER)]
        )
    for path, content in member_dir.key_stores().items():
        write_if_changed(path, content)
    write_if_changed(member_dir.directory / "data/myid", f"{own.id}\n".encode())
    config = static_config(own, member_dir.dynamic_config.name, copy_seconds)
    write_if_changed(member_dir.directory / STATIC_CONFIG, config.encode())


def static_config(own: Member, dynamic_name: str, copy_seconds: int) -> str:
    """Return zoo.cfg. Its paths are relative, because ZooKeeper rewrites the file without escaping them. Pure."""
    settings = {**SETTINGS, "secureClientPortAddress": own.address, "secureClientPort": own.port}
    settings["initLimit"] = copy_seconds
    for prefix in ("ssl", "ssl.quorum"):
        settings |= {
            f"{prefix}.keyStore.location": f"./{KEY_STORE}",
            f"{prefix}.trustStore.location": f"./{TRUST_STORE}",
            f"{prefix}.clientAuth": "need",
        }
    settings["dynamicConfigFile"] = f"./{dynamic_name}"
    return "".join(f"{key}={value}\n" for key, value in settings.items())
