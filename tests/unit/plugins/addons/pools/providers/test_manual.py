"""The examples in the providers' reference have valid settings and scripts, and its tables have every setting."""

import re
import subprocess

import pytest
import yaml

from tests.support.manual import text_of
from windlass_pools.providers import command, ec2
from windlass_pools.providers.settings import load_settings

PAGE = "reference/machine_providers.md"


def examples(section):
    blocks = re.findall(r"^```yaml\n(.*?)^```", text_of(f"{PAGE}#{section}"), re.MULTILINE | re.DOTALL)
    return [yaml.safe_load(block)["provider"]["settings"] for block in blocks]


@pytest.mark.parametrize("settings", examples("commands"), ids=["libvirt", "wake-on-lan", "cloud"])
@pytest.mark.parametrize("verb", ["create", "delete", "list"])
def test_an_examples_script_parses(settings, verb):
    program, *arguments = load_settings(command.Settings(), settings)[verb]
    assert subprocess.run([program, arguments[0], "-n", *arguments[1:]], check=False).returncode == 0


def test_the_example_of_ec2_is_valid():
    (settings,) = examples("ec2")
    assert load_settings(ec2.Settings(), settings)["disk_gib"] == 80


@pytest.mark.parametrize(("section", "schema"), [("commands", command.Settings), ("ec2", ec2.Settings)])
def test_every_setting_is_in_the_table(section, schema):
    table = text_of(f"{PAGE}#{section}").partition("| Setting |")[2].partition("\n\n")[0]
    first_cells = "".join(row.split("|")[1] for row in table.splitlines()[2:])
    keys = [field.data_key or name for name, field in schema().fields.items()]
    assert sorted(re.findall(r"`(\w+)`", first_cells)) == sorted(keys)
