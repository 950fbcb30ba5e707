"""Compare pgbench on a database of `windlass-postgres` with the same replication set up by hand.

Both have three instances on the disks of the same simulated machines, the same programs, TLS, checksums, and commits
that wait for one of two standbys. The instances by hand have no Patroni, container or Service. The script exits with 1
below 90%. It needs pgbench, and what `machine_loss.py --workload commits` needs.
"""

import argparse
import base64
import os
import re
import statistics
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the machines are in `tests`

import orjson

from tests.support.simulator.clients import get
from tests.support.simulator.databases import Database, image_archive, push_image
from tests.support.simulator.rig import simulated_rig
from windlass.testing.netns import private_network

TARGET = 0.9
SETTINGS = """
listen_addresses = '*'
unix_socket_directories = '/mnt'
ssl = on
ssl_cert_file = 'tls.crt'
ssl_key_file = 'tls.key'
wal_log_hints = on
synchronous_standby_names = 'ANY 1 (*)'
"""


def unpack_image(root):
    with tarfile.open(image_archive()) as archive:
        for name in orjson.loads(archive.extractfile("manifest.json").read())[0]["Layers"]:
            with tarfile.open(fileobj=archive.extractfile(name)) as layer:
                layer.extractall(root, filter="fully_trusted")


def set_up_by_hand(rig, primary):
    """Start the instances, and return libpq's variables."""
    root = rig.world.shared / "image"
    unpack_image(root)

    def run(machine, script):
        path = "PATH=/usr/lib/postgresql/17/bin:/usr/bin"
        machine.run("chroot", "--userspec=999:999", root, "env", path, "PGDATA=/mnt/data", "sh", "-ec", script)

    for machine in rig.machines:
        machine.run("install", "--directory", "--owner=999", "by-hand")
        for source, target in (("by-hand", "mnt"), ("/dev", "dev"), ("/proc", "proc")):
            machine.run("mount", "--rbind", source, root / target)
    run(primary, "initdb --data-checksums --locale=C.UTF-8 --username=postgres")
    data = primary.file(primary.disk / "by-hand/data")
    secret = get(primary, "/api/v1/namespaces/default/secrets/shop-postgres-server")["data"]
    files = {name: base64.b64decode(secret[name]).decode() for name in ("tls.crt", "tls.key")}
    files["postgresql.auto.conf"] = SETTINGS
    files["pg_hba.conf"] = "hostssl all all all trust\nhostssl replication all all trust\n"
    for name, text in files.items():
        (data / name).write_text(text)
        (data / name).chmod(0o600)
        os.chown(data / name, 999, 999)
    start = "pg_ctl start --log=/mnt/log"
    run(primary, start)
    for machine in rig.machines:
        if machine is not primary:
            run(machine, f"pg_basebackup -h {primary.host.address} -U postgres -D /mnt/data -R -c fast; {start}")
    return os.environ | {"PGHOST": primary.host.address, "PGUSER": "postgres", "PGSSLMODE": "require"}


def compare(rig, rounds, seconds):
    """Return the transactions per second of each round. The client is on a standby's machine."""
    database = Database(rig, "shop")
    (node,) = (entry["node"] for entry in database.status()["instances"] if entry["state"] == "Primary")
    primary = rig.world.machines[node]
    client = next(machine for machine in rig.machines if machine is not primary)
    environments = {"windlass-postgres": database.environment, "by hand": set_up_by_hand(rig, primary)}

    def pgbench(name, *options):
        with rig.network_of(client):
            return subprocess.check_output(["pgbench", *options], env=environments[name], text=True)

    rates = {name: [] for name in environments}
    for name in rates:
        pgbench(name, "--initialize", "--quiet", "--scale=10")
    for number in range(rounds):
        for name in sorted(rates, reverse=bool(number % 2)):
            output = pgbench(name, "--client=8", f"--time={seconds}")
            rates[name].append(round(float(re.search(r"tps = ([\d.]+)", output)[1])))
    return rates


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--seconds", type=int, default=15, help="the length of each run; default: 15")
    options = parser.parse_args()
    with private_network(), tempfile.TemporaryDirectory(prefix="pg-") as root, simulated_rig(Path(root)) as rig:
        rig.start(["postgres"], from_wheels=False)
        push_image(rig)
        rig.operator.windlass("postgres", "create", "shop")
        rates = compare(rig, options.rounds, options.seconds)
    for name, values in rates.items():
        print(f"{name}: {statistics.median(values):.0f} transactions per second, the median of {values}")
    share = statistics.median(rates["windlass-postgres"]) / statistics.median(rates["by hand"])
    print(f"windlass-postgres reaches {share:.0%}")
    return int(share < TARGET)


if __name__ == "__main__":
    sys.exit(main())
