"""The linter and the type checker."""

import shutil
import subprocess
from pathlib import Path

import pytest


@pytest.mark.parametrize("command", ["biome ci --error-on-warnings --colors=off", "tsc --project ."])
def test_the_source_passes(command):
    words = command.split()
    if not shutil.which(words[0]):
        pytest.skip(f"{words[0]} is missing, and so is micromamba, which would install it")
    subprocess.run(words, cwd=Path(__file__).parents[3] / "src/server/console", check=True)
