"""The cases in which Windlass is known to differ from the reference, by a text that one of their files contains."""

KNOWN = {
    "environment: {x-a: b}": "the reference replaces the variable with one named `#extensions`",
    "A=1\nSET": "without a final line break, the reference sets a variable that has no name",
    "[{target: 81, published: 81}]": "the reference publishes the port twice, because 81 is not '81'",
    "{a1: {name: ''}}": "the reference leaves the volume without a name",
    'build: ""': "the reference leaves the context empty, which is the working directory",
    "&a.b/c": "libyaml allows only letters, digits, `-` and `_` in the name of an anchor",
}


def is_known(case):
    return any(text in content for text in KNOWN for content in case.files.values())
