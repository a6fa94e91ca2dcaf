"""Runs before a frozen program's own code. Such a program has no Python beside it, so it must be its own child."""

import sys

vars(sys)["ftqueue_hook"] = True

# Other starts import nothing here: the program may want to apply gevent's patches first.
if sys.argv[1:2] == ["--ftqueue-child"]:
    # PyInstaller bundles only the modules that some file imports.
    import ftqueue._plain.child
    import ftqueue._renewer

    del sys.argv[1]
    exec(ftqueue._plain.child.PROGRAM, {})  # noqa: S102 - a constant
    sys.exit()
