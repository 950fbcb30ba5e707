"""Run the command tests and guides of earlier releases against this checkout's code. They stand for users' scripts.

Each release has a file `VERSION.yaml` here:

    commit: where its tests, manual and examples come from
    suites: its test files, as patterns below `tests/`. A file belongs to the first suite that matches it.
        `commands` also gets every other unit or integration test that calls the command line.
    variables: those that its tests set for every command. The fork server must start with the same ones.
    moved: replacements in the tests' text for private names and fakes of private parts, never for expected behaviour
    transcripts: replacements in its manual, by page. They are only for added output that scripts do not depend on, such
        as a message on standard error. Unlike an accepted failure, they let the page's remaining steps run.
    differences: the accepted failures. Each has a `class`, a `reason`, and `tests`, which maps the ID of a test
        to a part of its error. An ID without parameters stands for all of them, and a file's path for its import.
"""
