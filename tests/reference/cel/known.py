"""The expressions on which Windlass differs. It rejects none of them."""

import re

KNOWN = (
    r"'\\\\C'",  # RE2 has this escape, and Go does not
    r"^--9223372036854775808$|^matches\('\('|all\(sets, ",  # oversights of cel-go's parser and checker
    r"^dyn\((ip|quantity)\(.*\)\) == |^dyn\(b'a'\) in dyn\(\{",  # false here, and an error there
    r"^1 / 0 in \[\]$",  # cel-go does not evaluate the item
    r"ofNonZeroValue\(self\.empty\)",  # objects and maps are the same at run time
    r"qualifiedName\(\)\.validate\(''\)",  # one message instead of two
    r"http://::1/",  # Go rejects this host since 1.26, but stored objects may rely on the earlier result
)


def is_known(expression):
    return any(re.search(pattern, expression) for pattern in KNOWN)
