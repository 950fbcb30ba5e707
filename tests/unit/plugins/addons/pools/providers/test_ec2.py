"""The provider `ec2`, against moto inside this process. No socket can connect, and instance metadata is off."""

import base64
import gzip
import logging
import secrets
import socket
import sys
from contextlib import contextmanager
from dataclasses import replace

import pytest

from windlass import ConfigError
from windlass_pools import ProviderContext
from windlass_pools.providers import ec2, ec2_plugin
from windlass_pools.providers.ec2 import Ec2Error, Ec2Provider
from windlass_pools.testing import ProviderConformance, sample_machine

pytestmark = pytest.mark.long

REGION = "eu-west-1"
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "KEYOFTHESECRET", "AWS_SECRET_ACCESS_KEY": "password-of-the-secret"}


def reject_connection(*arguments):
    pytest.fail(f"a test of EC2 tried to reach {arguments}")


@pytest.fixture(scope="module")
def vendor():
    """Yield a client of moto's EC2."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("AWS_EC2_METADATA_DISABLED", "true")
        patch.setattr(socket.socket, "connect", reject_connection)
        patch.setattr(socket, "getaddrinfo", reject_connection)
        import boto3
        import botocore.loaders
        import botocore.session
        import moto

        loader = botocore.loaders.create_loader()  # reading EC2's model for each session would take most of the time
        patch.setattr(botocore.session, "create_loader", lambda *_: loader)
        with moto.mock_aws(config={"core": {"mock_credentials": False}}):
            session = boto3.Session("KEYOFTHETEST", "password-of-the-test", region_name=REGION)
            yield session.client("ec2")


@pytest.fixture(scope="module")
def image(vendor):
    return vendor.describe_images(Owners=["amazon"])["Images"][0]


@pytest.fixture
def settings(image):
    return {"region": REGION, "imageId": image["ImageId"], "instanceType": "t3.small"}


def error_response(code, status=400):
    from botocore.awsrequest import AWSResponse

    return AWSResponse("", status, {}, None), {"Error": {"Code": code, "Message": "simulated"}}


def user_data(vendor, instance):
    attribute = vendor.describe_instance_attribute(InstanceId=instance["InstanceId"], Attribute="userData")
    return base64.b64decode(attribute["UserData"].get("Value", ""))


def instances(vendor, **filters):
    filters = [{"Name": name, "Values": [value]} for name, value in filters.items()]
    return [one for group in vendor.describe_instances(Filters=filters)["Reservations"] for one in group["Instances"]]


class TestEc2(ProviderConformance):
    @pytest.fixture
    def failures(self):
        return []

    @pytest.fixture
    def build(self, failures):
        def build(context):
            provider = ec2_plugin.register_machine_providers()[0].build(context)
            provider.client.meta.events.register("before-call.ec2", lambda **_: next(iter(failures), None))
            return provider

        return build

    @pytest.fixture
    def settings(self, settings):
        return settings

    @pytest.fixture
    def credentials(self):
        return CREDENTIALS

    @pytest.fixture
    def first_boot_data(self, vendor):
        running = {"instance-state-name": "running"}
        return lambda: [user_data(vendor, instance).decode() for instance in instances(vendor, **running)]

    @pytest.fixture
    def outage(self, failures):
        @contextmanager
        def unavailable():
            failures.append(error_response("Unavailable", 503))
            yield
            failures.clear()

        return unavailable


@pytest.fixture
def context(settings):
    return ProviderContext(cluster=secrets.token_hex(8), pool="pool", settings=settings, credentials=CREDENTIALS)


@pytest.fixture
def provider(context):
    return Ec2Provider(context)


@pytest.fixture
def machine():
    return sample_machine()


@pytest.fixture
def instance(vendor, machine):
    """Return a function that describes the machine's instance."""
    return lambda: instances(vendor, **{f"tag:{ec2.MACHINE_TAG}": machine.name})[0]


def with_settings(context, **settings):
    return replace(context, settings={**context.settings, **settings})


def respond(provider, operation, response):
    provider.client.meta.events.register(f"before-call.ec2.{operation}", lambda **_: response)


def describe_nothing(provider):
    respond(provider, "DescribeInstances", (error_response("", 200)[0], {"Reservations": []}))


def launch_requests(provider):
    requests = []
    provider.client.meta.events.register(
        "provide-client-params.ec2.RunInstances", lambda params, **_: requests.append(dict(params))
    )
    return requests


def signed_requests(provider):
    requests = []
    provider.client.meta.events.register("request-created.ec2", lambda request, **_: requests.append(request))
    provider.list()
    return requests


def test_pods_cannot_read_the_metadata(provider, machine, instance):
    provider.create(machine)
    options = instance()["MetadataOptions"]
    assert (options["HttpTokens"], options["HttpPutResponseHopLimit"]) == ("required", 1)


def test_tags_stay_out_of_the_metadata_which_allows_no_slash_in_their_keys(provider, machine):
    requests = launch_requests(provider)
    provider.create(machine)
    assert requests[0]["MetadataOptions"]["InstanceMetadataTags"] == "disabled"


def test_a_missing_role_for_spot_instances_is_reported_with_its_fix(provider, machine):
    respond(provider, "RunInstances", error_response("AuthFailure.ServiceLinkedRoleCreationNotPermitted"))
    with pytest.raises(Ec2Error, match="iam:CreateServiceLinkedRole"):
        provider.create(machine)


def test_the_settings_reach_the_instance(vendor, context, machine, instance):
    subnet = vendor.describe_subnets()["Subnets"][-1]["SubnetId"]
    group = vendor.create_security_group(GroupName=machine.name, Description="test")["GroupId"]
    vendor.create_key_pair(KeyName=machine.name, KeyType="ed25519")
    settings = {"subnetId": subnet, "securityGroupIds": [group], "keyName": machine.name, "tags": {"team": "a"}}
    Ec2Provider(with_settings(context, **settings, spot=True)).create(machine)
    found = instance()
    assert (found["SubnetId"], found["KeyName"], found["InstanceLifecycle"]) == (subnet, machine.name, "spot")
    assert [one["GroupId"] for one in found["SecurityGroups"]] == [group]
    assert {"Key": "team", "Value": "a"} in found["Tags"]


def test_the_disk_has_its_size_and_is_deleted(vendor, context, machine, instance):
    provider = Ec2Provider(with_settings(context, diskGiB=77))
    provider.create(machine)
    (mapping,) = instance()["BlockDeviceMappings"]
    filters = [{"Name": "volume-id", "Values": [mapping["Ebs"]["VolumeId"]]}]
    assert [volume["Size"] for volume in vendor.describe_volumes(Filters=filters)["Volumes"]] == [77]
    provider.delete(machine.name)
    assert vendor.describe_volumes(Filters=filters)["Volumes"] == []


def test_a_volume_that_the_image_would_keep_is_deleted_too(provider, image, machine, instance):
    kept = {"DeviceName": "/dev/sdf", "Ebs": {"VolumeSize": 5, "DeleteOnTermination": False}}
    mappings = [*image["BlockDeviceMappings"], kept, {"DeviceName": "/dev/sdb", "VirtualName": "ephemeral0"}]
    images = {"Images": [{**image, "BlockDeviceMappings": mappings}]}
    respond(provider, "DescribeImages", (error_response("", 200)[0], images))
    provider.create(machine)
    assert [one["Ebs"]["DeleteOnTermination"] for one in instance()["BlockDeviceMappings"]] == [True, True]


def test_a_stopped_instance_is_listed(vendor, provider, context, machine, instance):
    provider.create(machine)
    vendor.stop_instances(InstanceIds=[instance()["InstanceId"]])
    assert Ec2Provider(context).list() == [machine.name]


def test_every_page_is_read(provider, context, monkeypatch):
    machines = [sample_machine() for _ in range(6)]
    for machine in machines:
        provider.create(machine)
    monkeypatch.setattr(ec2, "PAGE_SIZE", 5)
    assert Ec2Provider(context).list() == sorted(machine.name for machine in machines)


def test_endless_pages_are_an_error(context):
    provider = Ec2Provider(context, monotonic=iter(range(0, 1000, 100)).__next__)
    respond(provider, "DescribeInstances", (error_response("", 200)[0], {"Reservations": [], "NextToken": "more"}))
    with pytest.raises(Ec2Error, match="did not list all instances"):
        provider.list()


def test_ignored_filters_expose_no_other_instance(provider, context, machine):
    provider.create(machine)
    other = Ec2Provider(replace(context, cluster="other"))
    other.client.meta.events.register("before-parameter-build.ec2", lambda params, **_: params["Filters"].clear())
    assert other.list() == []


def test_a_launch_that_ec2_does_not_describe_yet_is_listed_for_five_minutes(context, machine):
    now = [0]
    provider = Ec2Provider(context, monotonic=lambda: now[0])
    describe_nothing(provider)
    provider.create(machine)
    assert provider.list() == [machine.name]
    now[0] = 301
    assert provider.list() == []


def test_a_launch_that_ec2_does_not_describe_yet_is_deleted(provider, machine, instance):
    describe_nothing(provider)
    provider.create(machine)
    provider.delete(machine.name)
    assert instance()["State"]["Name"] == "terminated"


def test_a_repeated_launch_has_the_same_client_token(context, machine):
    """moto does not honour the token, so this compares the requests."""
    tokens = []
    for one in (context, context, replace(context, cluster="another")):
        provider = Ec2Provider(one)
        describe_nothing(provider)
        requests = launch_requests(provider)
        provider.create(machine)
        tokens.append(requests[0]["ClientToken"])
    assert tokens[0] == tokens[1] != tokens[2]


def test_a_repeated_launch_with_another_join_token_is_no_error(provider, machine):
    respond(provider, "RunInstances", error_response("IdempotentParameterMismatch"))
    requests = launch_requests(provider)
    provider.create(machine)
    assert len(requests) == 1


def test_a_rejected_launch_is_an_error(provider, machine):
    respond(provider, "RunInstances", error_response("InsufficientInstanceCapacity"))
    with pytest.raises(Exception, match="InsufficientInstanceCapacity"):
        provider.create(machine)


def test_large_user_data_is_compressed(vendor, provider, machine, instance):
    text = "#" * (16 * 1024 + 1)
    provider.create(replace(machine, user_data=text))
    assert gzip.decompress(user_data(vendor, instance())).decode() == text


def test_user_data_that_stays_too_large_is_an_error(provider, machine):
    with pytest.raises(Ec2Error, match="EC2 accepts 16384"):
        provider.create(replace(machine, user_data=secrets.token_hex(20_000)))


def test_requests_are_not_logged(context, machine, caplog):
    caplog.set_level(logging.NOTSET, "botocore")
    caplog.set_level(logging.DEBUG)
    Ec2Provider(context).create(machine)
    assert "UserData" not in caplog.text


@pytest.fixture
def machine_account(monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "KEYOFTHEMACHINE")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "password-of-the-machine")


@pytest.mark.usefixtures("machine_account")
def test_the_machines_account_profile_and_endpoint_are_ignored(context, monkeypatch):
    monkeypatch.setenv("AWS_PROFILE", "missing")
    monkeypatch.setenv("AWS_ENDPOINT_URL", "http://elsewhere.invalid")
    (request,) = signed_requests(Ec2Provider(context))
    assert "Credential=KEYOFTHESECRET/" in request.headers["Authorization"]
    assert request.url == f"https://ec2.{REGION}.amazonaws.com/"


@pytest.mark.usefixtures("machine_account")
@pytest.mark.parametrize("credentials", [{}, {**CREDENTIALS, "AWS_SECRET_ACCESS_KEY": "\n"}])
def test_missing_credentials_do_not_fall_back_to_the_machines(context, credentials):
    with pytest.raises(ConfigError, match="must name a Secret"):
        Ec2Provider(replace(context, credentials=credentials))


@pytest.mark.usefixtures("machine_account")
def test_the_machines_account_is_used_on_request(context):
    provider = Ec2Provider(replace(with_settings(context, useMachineCredentials=True), credentials={}))
    (request,) = signed_requests(provider)
    assert "Credential=KEYOFTHEMACHINE/" in request.headers["Authorization"]


def test_without_boto3_the_error_names_the_extra(context, monkeypatch):
    monkeypatch.setitem(sys.modules, "boto3", None)
    with pytest.raises(ConfigError, match=r"pools\[ec2\]"):
        Ec2Provider(context)


@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({"region": "eu west"}, "settings.region"),
        ({"imageId": "debian"}, "settings.imageId"),
        ({"tags": {ec2.POOL_TAG: "other"}}, "reserved"),
        ({"useMachineCredentials": True}, "not both"),
    ],
)
def test_a_bad_setting_is_named(context, changes, why):
    with pytest.raises(ConfigError, match=why):
        Ec2Provider(with_settings(context, **changes))
