"""The `__main__.py` of a bundle. It must also compile on the Python 3.6 of an old distribution."""

import sys

OLDEST_PYTHON = (3, 11)

if __name__ == "__main__":
    if sys.version_info[:2] < OLDEST_PYTHON:
        found = sys.version.split()[0]
        sys.exit(f"windlass: this is Python {found}; install Python 3.11 or later, and run the bundle with that")

    from windlass_machines.embedded.main import main

    main()
