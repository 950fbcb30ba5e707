"""The kind: its fields, and what the API server does with its objects.

After a change to the fields: python -m windlass.typed windlass_websites.kind:WEBSITES -o windlass_websites/objects.py
"""

from windlass import Obj
from windlass.kinds import (
    AGE,
    ApiObject,
    Column,
    FieldError,
    Int,
    KindDefinition,
    Nested,
    ObjectSchema,
    ScalePaths,
    Str,
    Strategy,
    invalid,
)
from windlass_websites import RESOURCE


class WebsiteSpec(ObjectSchema):
    """The desired state of a Website."""

    host = Str("Domain name of the site.", required=True, min_length=1)
    image = Str("Container image of the web server.", required=True, min_length=1)
    port = Int("Port that the server listens on.", default=80, minimum=1, maximum=65535)
    replicas = Int("Number of web server pods.", default=1, minimum=0)


class WebsiteStatus(ObjectSchema):
    """The observed state of a Website."""

    url = Str("URL of the site.")


class Website(ApiObject):
    """A website and the objects that serve it."""

    openapi_name = "org.example.v1.Website"

    spec = Nested("Desired state of the site.", WebsiteSpec, required=True)
    status = Nested("Observed state of the site.", WebsiteStatus)


class WebsiteStrategy(Strategy):
    """Behaviour beyond the schema."""

    has_generation = True
    scale = ScalePaths()
    columns = (
        Column("Host", lambda obj, _now: obj["spec"]["host"], description="Domain name of the site."),
        Column(
            "Replicas",
            lambda obj, _now: obj["spec"]["replicas"],
            type="integer",
            description="Number of web server pods.",
        ),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Reject a host that is not a fully qualified domain name."""
        host = obj["spec"]["host"]
        return (
            []
            if "." in host
            else [invalid("spec.host", host, "must be a fully qualified domain name, such as blog.example.org")]
        )


WEBSITES = KindDefinition.of(
    RESOURCE, Website, strategy=WebsiteStrategy(), short_names=("site",), subresources=("scale", "status")
)
