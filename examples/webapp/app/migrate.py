"""Apply the files in migrations/ that the database has not seen, in order of their names and in one transaction."""

import time
from pathlib import Path

import psycopg


def connect():
    """Wait for the database, which may be starting at the same time."""
    while True:
        try:
            return psycopg.connect(connect_timeout=5)
        except psycopg.OperationalError as error:
            print(f"waiting for the database: {error}")
            time.sleep(1)


with connect() as connection:
    connection.execute("SELECT pg_advisory_xact_lock(1)")  # several pods may run this script at once
    connection.execute("CREATE TABLE IF NOT EXISTS migrations (name text PRIMARY KEY)")
    applied = {name for (name,) in connection.execute("SELECT name FROM migrations")}
    for path in sorted(Path(__file__).with_name("migrations").glob("*.sql")):
        if path.name not in applied:
            print(f"applying {path.name}")
            connection.execute(path.read_text())
            connection.execute("INSERT INTO migrations VALUES (%s)", [path.name])
