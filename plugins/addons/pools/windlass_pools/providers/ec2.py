"""The provider `ec2`.

An instance belongs to a pool by three tags, which the request that launches it sets. EC2 is eventually consistent: for
some minutes, it may not describe a new instance. A ClientToken keeps a repeated launch from starting a second one, and
the provider remembers its own launches until EC2 describes them.
"""

import gzip
import hashlib
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from marshmallow import Schema, ValidationError, fields, validate

from windlass import ConfigError, WindlassError
from windlass_pools import NewMachine, ProviderContext
from windlass_pools.providers.ec2_client import build_client
from windlass_pools.providers.settings import load_settings

TAG_PREFIX = "pools.windlass.dev/"
"""Of the tags that mark an instance with its cluster, its pool and its name."""
CLUSTER_TAG = f"{TAG_PREFIX}cluster"
POOL_TAG = f"{TAG_PREFIX}pool"
MACHINE_TAG = f"{TAG_PREFIX}machine"
MAX_USER_DATA_BYTES = 16 * 1024
METADATA_OPTIONS = {
    "HttpEndpoint": "enabled",
    # The user data has the join token. A pod with a network of its own is one hop too far away to read it.
    "HttpTokens": "required",
    "HttpPutResponseHopLimit": 1,
    # An account may enable this by default, and EC2 then rejects a tag key with a slash.
    "InstanceMetadataTags": "disabled",
}
SPOT_OPTIONS = {
    "MarketType": "spot",
    # A persistent request would launch a replacement that no pool knows.
    "SpotOptions": {"SpotInstanceType": "one-time", "InstanceInterruptionBehavior": "terminate"},
}
NO_SPOT_ROLE = (
    "the account lacks the role for Spot Instances. Allow the credentials iam:CreateServiceLinkedRole, or run "
    "`aws iam create-service-linked-role --aws-service-name spot.amazonaws.com` once"
)
OPTIONAL_PARAMETERS = {"subnet_id": "SubnetId", "security_group_ids": "SecurityGroupIds", "key_name": "KeyName"}
PAGE_SIZE = 1000
PAGING_SECONDS = 90
"""With the longest page and two more calls, `create` still ends within `CALL_SECONDS`."""
CONSISTENCY_SECONDS = 300


class Ec2Error(WindlassError):
    """A machine cannot be launched, or the instances cannot be listed."""


def _check_tag(key: str) -> None:
    if key.startswith((TAG_PREFIX, "aws:")):
        raise ValidationError("This prefix is reserved.")


class Settings(Schema):
    """The pool's `spec.provider.settings`."""

    region = fields.String(required=True, validate=validate.Regexp(r"[a-z]+(-[a-z0-9]+)+\Z"))
    image_id = fields.String(data_key="imageId", required=True, validate=validate.Regexp(r"ami-[0-9a-f]+\Z"))
    instance_type = fields.String(data_key="instanceType", required=True, validate=validate.Length(min=1))
    subnet_id = fields.String(data_key="subnetId")
    security_group_ids = fields.List(fields.String(), data_key="securityGroupIds")
    key_name = fields.String(data_key="keyName")
    instance_profile = fields.String(data_key="instanceProfile")
    disk_gib = fields.Integer(data_key="diskGiB", strict=True, validate=validate.Range(min=1))
    spot = fields.Boolean(load_default=False)
    tags = fields.Dict(keys=fields.String(validate=_check_tag), values=fields.String(), load_default=dict)
    endpoint_url = fields.Url(data_key="endpointUrl", schemes={"http", "https"}, require_tld=False)
    use_machine_credentials = fields.Boolean(data_key="useMachineCredentials", load_default=False)


@dataclass(frozen=True, slots=True)
class _Instance:
    id: str
    name: str
    is_terminated: bool = False


class Ec2Provider:
    """A `Provider` whose machines are EC2 instances."""

    def __init__(self, context: ProviderContext, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._settings = load_settings(Settings(), context.settings)
        self.client = build_client(self._settings, context.credentials)
        self._owner = {CLUSTER_TAG: context.cluster, POOL_TAG: context.pool}
        self._monotonic = monotonic
        self._lock = threading.Lock()
        self._launched_at: dict[_Instance, float] = {}

    def create(self, machine: NewMachine) -> None:
        """Launch an instance, unless one has had this name."""
        if any(instance.name == machine.name for instance in self._instances()):
            return
        request = self._launch_request(machine)
        try:
            response = self.client.run_instances(**request)
        except self.client.exceptions.ClientError as error:
            code = error.response.get("Error", {}).get("Code")
            # An earlier call has launched the instance, with another join token.
            if code == "IdempotentParameterMismatch":
                return
            if code == "AuthFailure.ServiceLinkedRoleCreationNotPermitted":
                raise Ec2Error(NO_SPOT_ROLE) from error
            raise
        instance = _Instance(response["Instances"][0]["InstanceId"], machine.name)
        with self._lock:
            self._launched_at[instance] = self._monotonic()

    def delete(self, name: str) -> None:
        """Terminate the instance. EC2 deletes its volumes."""
        ids = [instance.id for instance in self._instances() if instance.name == name and not instance.is_terminated]
        if ids:
            self.client.terminate_instances(InstanceIds=ids)

    def list(self) -> Iterable[str]:
        """Return all instances that are not terminated. A stopped one still pays for its volumes."""
        return sorted({instance.name for instance in self._instances() if not instance.is_terminated})

    def _instances(self) -> Sequence[_Instance]:
        """Return the instances that EC2 describes, and the recently launched ones that it omits."""
        described = {instance.id: instance for instance in self._describe()}
        oldest = self._monotonic() - CONSISTENCY_SECONDS
        with self._lock:
            # One response may have an instance that the next omits, so only its termination ends the memory early.
            terminated = {instance.id for instance in described.values() if instance.is_terminated}
            self._launched_at = {
                instance: at
                for instance, at in self._launched_at.items()
                if at > oldest and instance.id not in terminated
            }
            omitted = [instance for instance in self._launched_at if instance.id not in described]
        return [*described.values(), *omitted]

    def _describe(self) -> Iterator[_Instance]:
        filters = [{"Name": f"tag:{key}", "Values": [value]} for key, value in self._owner.items()]
        paginator = self.client.get_paginator("describe_instances")
        deadline = self._monotonic() + PAGING_SECONDS
        for page in paginator.paginate(Filters=filters, PaginationConfig={"PageSize": PAGE_SIZE}):
            for reservation in page["Reservations"]:
                yield from self._own(reservation["Instances"])
            if page.get("NextToken") and self._monotonic() > deadline:
                raise Ec2Error(f"EC2 did not list all instances within {PAGING_SECONDS} seconds")

    def _own(self, instances: Iterable[Mapping[str, Any]]) -> Iterator[_Instance]:
        """Check the tags again, because another cloud's copy of the API may ignore filters."""
        for instance in instances:
            tags = {tag["Key"]: tag["Value"] for tag in instance.get("Tags", ())}
            if self._owner.items() <= tags.items() and MACHINE_TAG in tags:
                yield _Instance(instance["InstanceId"], tags[MACHINE_TAG], instance["State"]["Name"] == "terminated")

    def _launch_request(self, machine: NewMachine) -> dict[str, Any]:
        settings = self._settings
        tags = {"Name": machine.name, **settings["tags"], **self._owner, MACHINE_TAG: machine.name}
        tag_list = [{"Key": key, "Value": value} for key, value in tags.items()]
        identity = "/".join([*self._owner.values(), machine.name])
        request = {
            "ImageId": settings["image_id"],
            "InstanceType": settings["instance_type"],
            "MinCount": 1,
            "MaxCount": 1,
            "ClientToken": hashlib.sha256(identity.encode()).hexdigest(),
            "UserData": _user_data(machine),
            "MetadataOptions": METADATA_OPTIONS,
            "BlockDeviceMappings": self._volumes(),
            "TagSpecifications": [{"ResourceType": kind, "Tags": tag_list} for kind in ("instance", "volume")],
        }
        request |= {parameter: settings[key] for key, parameter in OPTIONAL_PARAMETERS.items() if settings.get(key)}
        if settings.get("instance_profile"):
            request["IamInstanceProfile"] = {"Name": settings["instance_profile"]}
        if settings["spot"]:
            request["InstanceMarketOptions"] = SPOT_OPTIONS
        return request

    def _volumes(self) -> Sequence[Mapping[str, Any]]:
        """Return the image's volumes, each to be deleted with the instance. An image may say that they are kept."""
        image = self._image()
        volumes = []
        for mapping in image.get("BlockDeviceMappings", ()):
            if "Ebs" not in mapping:
                continue
            size = mapping["Ebs"]["VolumeSize"]
            if mapping["DeviceName"] == image["RootDeviceName"]:
                size = self._settings.get("disk_gib", size)
            ebs = {"VolumeSize": size, "DeleteOnTermination": True}
            volumes.append({"DeviceName": mapping["DeviceName"], "Ebs": ebs})
        return volumes

    def _image(self) -> Mapping[str, Any]:
        image_id = self._settings["image_id"]
        images: Sequence[Mapping[str, Any]] = self.client.describe_images(ImageIds=[image_id])["Images"]
        if not images:
            raise ConfigError(f"spec.provider.settings.imageId: {self._settings['region']} has no image {image_id}")
        return images[0]


def _user_data(machine: NewMachine) -> bytes:
    """Return the first-boot data, compressed if it is too large otherwise. cloud-init reads both forms."""
    data = machine.user_data.encode()
    if len(data) > MAX_USER_DATA_BYTES:
        data = gzip.compress(data, mtime=0)
    if len(data) > MAX_USER_DATA_BYTES:
        raise Ec2Error(
            f"the first-boot data of {machine.name} has {len(data)} bytes when compressed, but EC2 accepts "
            f"{MAX_USER_DATA_BYTES}. Shorten the pool's labels, taints and joinOptions"
        )
    return data
