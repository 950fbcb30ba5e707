import pytest

from tests.support.api_server import serving


@pytest.fixture
def start(tmp_path):
    """Start a server with the given lines of `[plugins]`, and with a one-file plugin. All share one data directory."""

    def start(settings="", plugin="", store="memory://"):
        directory = tmp_path / "plugins"
        directory.mkdir(mode=0o755, exist_ok=True)
        if plugin:
            (directory / f"{tmp_path.name}.py").write_text(plugin)
        config = tmp_path / "windlass.toml"
        config.write_text(f'[plugins]\ndirectories = ["{directory}"]\n{settings}\n')
        return serving(tmp_path, store, config)

    return start
