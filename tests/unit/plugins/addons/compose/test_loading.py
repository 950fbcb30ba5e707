"""What the comparison with the reference does not cover: messages, limits, encodings, and loading on the server."""

import pytest

from tests.reference.compose.verdicts import Case, load
from windlass_compose.loading import ComposeError, Source, find_files, load_project, local_source


def web(*keys):
    return "services:\n  web:\n    image: a\n" + "".join(f"    {line}\n" for line in keys)


def load_on_server(text):
    return load_project({"body": text.encode()}, Source(), default_name="shop")


def error_of(files):
    with pytest.raises(ComposeError) as caught:
        load(Case(files))
    return str(caught.value)


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        (["enviroment: {}"], "line 4: services.web.enviroment: unknown key; did you mean `environment`?"),
        (["ports:", "- 80", "- 80/http"], "line 6: services.web.ports[1]: expected [[IP:]HOST_PORT:]CONTAINER_PORT"),
        (["user: 1000"], "line 4: services.web.user: expected a string in quotes, but found 1000"),
        (["user: ${WHO:?name one}"], "line 4: services.web.user: the required variable WHO has no value (name one)"),
        (["volumes:", "- data:/a"], "line 5: services.web.volumes[0]: data is not declared; add it to the top-level"),
        (["extends: {file: oci://a/b, service: a}"], "line 4: services.web.extends.file: files in Git repositories"),
        (["image: b"], "line 4 column 5: invalid YAML: the key 'image' is repeated"),
        (['"\\e[2J": 1'], "line 4: services.web.'\\x1b[2J': unknown key"),
    ],
)
def test_an_error_names_the_line_the_key_and_the_fix(keys, message):
    assert error_of({"compose.yaml": web(*keys)}).startswith(f"compose.yaml: {message}")


def test_an_error_names_the_file_that_has_the_key():
    files = {"compose.yaml": web("depends_on: [db]"), "compose.override.yaml": web("tty: true")}
    assert error_of(files).startswith("compose.yaml: line 4: services.web.depends_on.db: there is no service db")
    files = {"compose.yaml": "include: [sub/a.yaml]", "sub/a.yaml": web("tty: true", "cpus: many")}
    assert error_of(files).startswith("sub/a.yaml: line 5: services.web.cpus: expected a number")


def test_a_key_from_an_anchor_is_located_where_it_was_written():
    project = load(Case({"compose.yaml": "x-a: &a\n  user: a\n" + web("<<: *a")}))
    assert project.locate("services", "web", "user") == "compose.yaml: line 2"


def test_an_error_in_an_env_file_does_not_show_the_value():
    message = error_of({"compose.yaml": web(), ".env": "A=1\nPASSWORD='hunter2\n"})
    assert message == ".env: line 2: the value of PASSWORD has no closing quote; add '"


def test_an_unset_variable_and_a_truncated_command_are_reported():
    first, second = load(Case({"compose.yaml": web("user: $WHO$WHO", "command: a && b")})).warnings
    assert first.startswith("the variable WHO is not set")
    assert second.startswith("services.web.command: everything from `&` on is ignored")


def test_the_project_has_what_the_model_lacks():
    included = "services: {db: {image: a, secrets: [key], profiles: [a]}}\nsecrets: {key: {environment: KEY}}"
    files = {"compose.yaml": "include: [sub/a.yaml]\n" + web("x-windlass: {port: 80}"), "sub/a.yaml": included}
    project = load(Case(files | {"sub/.env": "KEY=secret"}))
    assert project.model["services"]["web"]["x-windlass"] == {"port": 80}
    assert project.disabled_services == ["db"]
    assert project.variables["KEY"] == "secret"


@pytest.mark.parametrize(
    ("text", "key"),
    [
        (web("env_file: /etc/environment"), "services.web.env_file[0]"),
        (web("env_file: [{path: a, required: false}]"), "services.web.env_file[0]"),
        (web("label_file: a"), "services.web.label_file[0]"),
        (web("extends: {file: a.yaml, service: a}"), "services.web.extends.file"),
        (web("build: ."), "services.web.build"),
        (web("volumes: [./a:/a]"), "services.web.volumes[0]"),
        (web("volumes: [~/a:/a]"), "services.web.volumes[0]"),
        (web("secrets: [a]") + "secrets: {a: {file: /etc/passwd}}", "secrets.a.file"),
        (web("configs: [a]") + "configs: {a: {file: a}}", "configs.a.file"),
        ("include: [/etc/compose.yaml]", "include[0]"),
    ],
)
def test_the_server_rejects_a_key_that_needs_local_files(text, key):
    with pytest.raises(ComposeError, match="use `windlass apply -f FILE`") as caught:
        load_on_server(text)
    assert f": {key}: " in str(caught.value)


def test_the_server_uses_none_of_its_variables(monkeypatch):
    monkeypatch.setenv("SECRET", "of the server")
    project = load_on_server(web("environment: [SECRET, COPY=$SECRET]", "volumes: [/srv:/srv]"))
    assert project.model["name"] == "shop"
    assert project.model["services"]["web"]["environment"] == {"SECRET": None, "COPY": ""}
    assert "windlass apply -f FILE" in project.warnings[0]


def _repeated(template, count):
    return "".join(template.format(this=number + 1, previous=number) for number in range(count))


@pytest.mark.parametrize(
    ("files", "message"),
    [
        (
            {"compose.yaml": "x-0: &a0 [a]\n" + _repeated("x-{this}: &a{this} [*a{previous}, *a{previous}]\n", 40)},
            "large",
        ),
        ({"compose.yaml": web(), ".env": "A0=a\n" + _repeated("A{this}=$A{previous}$A{previous}\n", 40)}, "too large"),
        ({"compose.yaml": web("user: " + "${A:-" * 1000 + "}" * 1000)}, "nested deeper"),
        ({"compose.yaml": "x-a: " + "[" * 300 + "]" * 300}, "nested deeper"),
        ({"compose.yaml": web("ports: [1-65535, 1-65535, 1-65535, 1-65535]")}, "too large"),
        (
            {"compose.yaml": web(f"user: {'a' * 100_000}") + _repeated("  s{this}: {{extends: web}}\n", 100)},
            "too large",
        ),
        ({"compose.yaml": web(f"user: {'a' * 100_000}") + "--- {}\n" * 100}, "too large"),
        ({"compose.yaml": "services:\n" + _repeated("  s{previous}: {{extends: s{this}}}\n", 100)}, "nest too deeply"),
        ({"compose.yaml": "include: [compose.yaml]"}, "compose.yaml -> compose.yaml"),
        (
            {
                "compose.yaml": f"include: [{'a.yaml, ' * 50}]",
                "a.yaml": f"include: [{'b.yaml, ' * 50}]",
                "b.yaml": "{}",
            },
            "files",
        ),
        ({"compose.yaml": web("env_file: a"), "a": "#" * 4_000_000}, "longer than"),
        ({"compose.yaml": web(f"extra_hosts: [{'a' * 1000}=1.1.1.1]")}, "a host name"),
        ({"compose.yaml": web(f"extra_hosts: ['a={',' * 300_000}']")}, "too large"),
        ({"compose.yaml": web("command: " + "a " * 500_000)}, "too large"),
        ({"compose.yaml": web("user: ${A:-" + "{a}" * 110_000 + "}")}, "too large"),
        ({"compose.yaml": f"name: {'a' * 1000}"}, "longer than"),
    ],
)
def test_input_that_expands_is_limited(files, message):
    assert message in error_of(files)


def test_the_deepest_value_that_yaml_allows_loads():
    assert "x-a" in load_on_server("x-a: " + "[" * 199 + "]" * 199).model


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_files_saved_on_windows_load(tmp_path, monkeypatch, encoding):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "compose.yaml").write_text("name: a\n" + web("user: $WHO_RUNS_IT"), encoding, newline="\r\n")
    (tmp_path / ".env").write_text("WHO_RUNS_IT=Zoë\n", encoding, newline="\r\n")
    (path,) = find_files(".", local_source())
    project = load_project({path: (tmp_path / path).read_bytes()}, local_source())
    assert project.model["services"]["web"]["user"] == "Zoë"
