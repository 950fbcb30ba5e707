"""Images that differ only above their last /etc share one reading of their users."""

import pytest

from tests.unit.plugins.runtime.test_user_ids import Daemon, image
from windlass.plugin.interfaces.runtime import ContainerConfig
from windlass_runtime.docker.users import Users, layer_with_users


def described(top, *lower, driver="overlay2"):
    data = {"UpperDir": str(top), "LowerDir": ":".join(map(str, lower))}
    return {"Id": top.name, "GraphDriver": {"Name": driver, "Data": data}}


@pytest.fixture
def layers(tmp_path):
    for name in ("base", "first", "second"):
        (tmp_path / name).mkdir()
    image(tmp_path / "base", "app:x:5:5::/:")
    return tmp_path / "base", tmp_path / "first", tmp_path / "second"


class Builds(Daemon):
    """Its images are single layers on one base, and are named by their directories."""

    def __init__(self, base):
        super().__init__(base)
        self.base = base
        self.reads = 0

    async def request(self, _method, path):
        top = self.base.with_name(path.split("/")[2])
        self._root = top if (top / "etc").exists() else self.base
        return described(top, self.base)

    def container(self, image_id):
        self.reads += 1
        return super().container(image_id)


async def resolve_both(base):
    daemon = Builds(base)
    users = Users(daemon, daemon)
    found = [(await users.resolve(ContainerConfig("c", 0, name, user="app"))).user for name in ("first", "second")]
    return found, daemon.reads


async def test_new_code_on_one_base_is_not_read_again(layers):
    assert await resolve_both(layers[0]) == (["5:5", "5:5"], 1)


async def test_a_layer_with_its_own_users_is_read(layers):
    base, _, second = layers
    image(second, "app:x:6:6::/:")
    assert await resolve_both(base) == (["5:5", "6:6"], 2)


@pytest.mark.parametrize("name", ["etc", "etc/passwd", "etc/group"])
def test_a_link_may_lead_to_any_layer(layers, name):
    base, first, second = layers
    (first / name).parent.mkdir(exist_ok=True)
    (first / name).symlink_to("/app/users")
    assert layer_with_users(described(second, first, base)) == ""


def test_an_unreadable_layer_may_have_users(layers):
    base, first, _ = layers
    first.rmdir()
    assert layer_with_users(described(first, base)) == ""


def test_the_directories_of_other_drivers_are_not_interpreted(layers):
    base, first, _ = layers
    assert layer_with_users(described(first, base, driver="btrfs")) == ""
