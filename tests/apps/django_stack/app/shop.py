"""A Django project in one file. Each order is written to PostgreSQL, to Redis and to a file."""

from pathlib import Path

import django
from django.conf import settings
from django.core.management import execute_from_command_line
from django.http import JsonResponse
from django.urls import path
from redis import Redis

DATABASE = {
    "ENGINE": "django.db.backends.postgresql",
    "HOST": "db",
    "NAME": "shop",
    "USER": "shop",
    "PASSWORD": "secret",
}
settings.configure(
    ALLOWED_HOSTS=["*"],
    DATABASES={"default": DATABASE},
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="secret",
)
django.setup()


def orders(request):
    from django.contrib.auth.models import User  # it needs the settings

    redis = Redis("redis")
    if name := request.POST.get("name"):
        User.objects.create(username=name)
        redis.rpush("orders", name)
        Path("/uploads", name).write_text(name)
    in_database = list(User.objects.order_by("id").values_list("username", flat=True))
    return JsonResponse({"db": in_database, "redis": [name.decode() for name in redis.lrange("orders", 0, -1)]})


urlpatterns = [path("", orders)]
execute_from_command_line()
