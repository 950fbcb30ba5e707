# For type checkers. At run time, `windlass.moved` provides the modules of this package.
