from types import SimpleNamespace

import pytest

from windlass import ConfigError
from windlass_run.options import Options, Volume


def read(directory, table="", connection=None, **given):
    (directory / "pyproject.toml").write_text(f"[tool.windlass.run]\n{table}")
    return Options.read(directory, given, connection)


def kubeconfig_with(extension):
    return SimpleNamespace(kubeconfig=SimpleNamespace(extension={"windlass.dev/run": extension}.get))


@pytest.mark.parametrize(
    ("key", "text", "value"),
    [
        *(("memory", text, "16Gi") for text in ("16G", "16g", "16GB", "16 GiB", "16Gi")),
        ("memory", "512m", "512Mi"),
        ("time", "01:30:00", 5400),
        ("time", "1:30:00", 5400),
        ("time", "90:30", 5430),
        ("time", "1-12", 129600),
        ("time", "0-1:30", 5400),
        ("time", "2-00:00:01", 172801),
        ("time", "30", 30),
        ("time", "2d", 172800),
        ("gpus", "0.25", 0.25),
        ("user", "0", 0),
        ("env", ["A=b=c", "EMPTY="], {"A": "b=c", "EMPTY": ""}),
        ("volumes", ["data:in:ro", "/shared"], [Volume("data", "in", True), Volume("/shared", "/shared", False)]),
        ("volumes", "data:ro", [Volume("data", "data", True)]),
    ],
)
def test_values_are_read_as_people_write_them(tmp_path, key, text, value):
    assert getattr(read(tmp_path, **{key: text}), key) == value


@pytest.mark.parametrize(
    ("key", "text"),
    [
        *(("gpus", text) for text in ("1.5", "-1", "nan", "inf", "a100", "0.0001")),
        *(("cpus", text) for text in ("0", "many")),
        *(("volumes", [text]) for text in ("./data:/data", "~/data:/data", "a:b:c:d", ":x")),
        ("memory", "16"),
        ("time", "soon"),
        ("time", "0:00"),
        ("notify", "train.py"),
        ("user", "-1"),
        ("env", ["=1"]),
        ("node_selector", ["label"]),
    ],
)
def test_a_bad_value_is_named_with_what_is_expected(tmp_path, key, text):
    with pytest.raises(ConfigError, match=f"^{key} must be "):
        read(tmp_path, **{key: text})


def test_options_replace_values_and_add_to_lists_and_tables(tmp_path):
    table = 'gpus = 1\ncpus = 4\nsecrets = ["a"]\nenv = {A = 1, B = true}\ninclude = ["data"]'
    options = read(tmp_path, table, gpus="0", cpus=None, secrets=("b",), env=("A=2",), include=())
    assert (options.gpus, options.cpus, options.secrets) == (0, "4", ["a", "b"])
    assert (options.env, options.include) == ({"A": "2", "B": "true"}, [str(tmp_path / "data")])


def test_a_variable_without_a_value_is_passed_on(tmp_path, monkeypatch):
    monkeypatch.setenv("SET", "here")
    assert read(tmp_path, env=["SET"]).env == {"SET": "here"}
    with pytest.raises(ConfigError, match="UNSET is not set on this machine"):
        read(tmp_path, env=["UNSET"])


def test_an_error_in_the_table_names_the_file(tmp_path):
    with pytest.raises(ConfigError, match=r"pyproject.toml: tool.windlass.run.gpu is not a setting.* gpu-resource"):
        read(tmp_path, "gpu = 1")
    with pytest.raises(ConfigError, match=r"cannot read .*pyproject.toml"):
        read(tmp_path, "gpus =")


def test_the_kubeconfig_gives_only_the_queue(tmp_path):
    connection = kubeconfig_with({"queue": "own", "include": ["/etc"]})
    assert (read(tmp_path, "", connection).queue, read(tmp_path, "", connection).include) == ("own", [])
    assert read(tmp_path, 'queue = "project"', connection).queue == "project"


def test_an_image_overrides_the_settings_of_a_build_but_not_its_options(tmp_path):
    assert not read(tmp_path, 'base = "a"\nextras = ["b"]', image="c").extras
    with pytest.raises(ConfigError, match="`base` does not apply"):
        read(tmp_path, image="c", base="a")


def test_a_file_in_a_shared_directory_is_not_read(tmp_path):
    (tmp_path / "mine").mkdir()
    read(tmp_path, "gpus = 1")
    assert Options.read(tmp_path / "mine", {}).gpus == 1
    tmp_path.chmod(0o1777)
    assert Options.read(tmp_path / "mine", {}).gpus == 0
