"""The configuration that rclone gets for a share."""

from configparser import ConfigParser

from windlass_storage.remote.rclone.files import write_config
from windlass_storage.remote.share import parse_address


def test_s3_keeps_file_names_and_never_uses_the_identity_of_the_node(tmp_path):
    config = ConfigParser()
    config.read(write_config(tmp_path, parse_address("s3://bucket/prefix"), {"access_key_id": "key"}))
    assert set(config["share"]["encoding"].split(",")) == {"Ctl", "Del", "Dot", "Slash"}
    assert config["share"]["env_auth"] == "false"
