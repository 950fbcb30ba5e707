"""The shop's database. Its address comes from the environment, and its tables from images/database/schema.sql."""

import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg2

_thread = threading.local()


def _connection() -> Any:
    """Return this thread's connection, a new one when the database has been restarted since."""
    try:
        with _thread.connection, _thread.connection.cursor() as cursor:
            cursor.execute("SELECT 1")
    except (AttributeError, psycopg2.OperationalError, psycopg2.InterfaceError):
        _thread.connection = psycopg2.connect(
            host=os.environ["DATABASE_HOST"],
            dbname="shop",
            user="shop",
            password=os.environ["DATABASE_PASSWORD"],
            connect_timeout=10,
            tcp_user_timeout=10_000,  # milliseconds; a machine that loses power sends no reset
        )
    return _thread.connection


@contextmanager
def transaction() -> Iterator[Any]:
    """Yield a cursor, and commit if the block succeeds.

    Raises psycopg2.OperationalError if the database is unavailable.
    """
    connection = _connection()
    with connection, connection.cursor() as cursor:
        yield cursor
