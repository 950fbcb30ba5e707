"""The CronJob's script: count the orders and store the result."""

from shop.database import transaction

with transaction() as cursor:
    cursor.execute("INSERT INTO reports (orders) SELECT count(*) FROM orders RETURNING written, orders")
    print("{}: {} orders".format(*cursor.fetchone()))
