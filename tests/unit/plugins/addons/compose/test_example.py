"""tests/apps runs examples/webapp/compose.yaml, so the guide must show that file."""

from tests.support.manual import DOCS


def test_the_guide_shows_the_examples_compose_file():
    example = (DOCS.parent / "examples/webapp/compose.yaml").read_text()
    assert f"```yaml\n{example}```" in (DOCS / "compose/web_application.md").read_text()
