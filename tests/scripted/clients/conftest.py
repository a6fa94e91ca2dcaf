import os

import pytest


@pytest.fixture(scope="session")
def binary():
    return os.environ["FTQUEUE_BINARY"]
