"""The shop's front end: a page with the latest orders, and the same data as JSON."""

import html
import os

import falcon
import psycopg2

from shop.database import transaction

PAGE = """<!doctype html><title>Shop</title><h1>Orders: {count}</h1>
<form method=post action=/orders><input name=item placeholder=item required><button>Order</button></form>
<ol reversed>{rows}</ol><p>Served by {pod}, version {version}</p>"""


class Orders:
    """`/` is the page, `/orders` takes an order (JSON or a form) and lists the last hundred."""

    def on_get(self, request: falcon.Request, response: falcon.Response) -> None:
        with transaction() as cursor:
            cursor.execute("SELECT count(*) FROM orders")
            count = cursor.fetchone()[0]
            cursor.execute("SELECT id, item FROM orders ORDER BY id DESC LIMIT 100")
            orders = cursor.fetchall()
        if request.path == "/":
            rows = "".join(f"<li value={number}>{html.escape(item)}" for number, item in orders)
            pod = os.environ["HOSTNAME"]
            version = os.environ.get("VERSION", "1")
            response.content_type = falcon.MEDIA_HTML
            response.text = PAGE.format(count=count, rows=rows, pod=pod, version=version)
        else:
            response.media = {"count": count, "orders": [{"id": number, "item": item} for number, item in orders]}

    def on_post(self, request: falcon.Request, response: falcon.Response) -> None:
        item = request.get_media().get("item")
        if not isinstance(item, str) or not 0 < len(item) <= 200:
            raise falcon.HTTPBadRequest(
                title="An order needs an item", description="item must be a string of 1 to 200 characters"
            )
        with transaction() as cursor:
            cursor.execute("INSERT INTO orders (item) VALUES (%s) RETURNING id", (item,))
            number = cursor.fetchone()[0]
        if request.content_type == falcon.MEDIA_URLENCODED:
            raise falcon.HTTPSeeOther("/")
        response.status = falcon.HTTP_CREATED
        response.media = {"id": number, "item": item}


class Reports:
    """`/reports`: what the CronJob has written, the newest first."""

    def on_get(self, _request: falcon.Request, response: falcon.Response) -> None:
        with transaction() as cursor:
            cursor.execute("SELECT written, orders FROM reports ORDER BY written DESC LIMIT 10")
            response.media = [
                {"written": written.isoformat(), "orders": orders} for written, orders in cursor.fetchall()
            ]


class Ready:
    """`/ready`: whether the database responds. `/alive` does not query it, because a restart would not help."""

    def on_get(self, _request: falcon.Request, _response: falcon.Response) -> None:
        with transaction() as cursor:
            cursor.execute("SELECT 1")


def unavailable(_request: falcon.Request, _response: falcon.Response, error: Exception, _params: object) -> None:
    raise falcon.HTTPServiceUnavailable(
        title="The database is unavailable", description=str(error).strip(), retry_after=1
    )


app = falcon.App()
app.add_error_handler(psycopg2.OperationalError, unavailable)
orders = Orders()
app.add_route("/", orders)
app.add_route("/orders", orders)
app.add_route("/reports", Reports())
app.add_route("/ready", Ready())
app.add_sink(lambda _request, response: setattr(response, "text", "alive"), "/alive")
