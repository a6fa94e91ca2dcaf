import contextlib
from pathlib import Path

import pytest
from browser import DESKTOP, PHONE, chromium
from cluster import TIMEOUT, HttpReplicas
from playwright.sync_api import expect


def pytest_addoption(parser):
    parser.addoption("--binary", required=True)
    parser.addoption("--screenshots", required=True, type=Path)


def pytest_configure(config):
    config.addinivalue_line("markers", "provokes(*texts): errors in the browser's console that the test causes")
    expect.set_options(timeout=TIMEOUT * 1000)


def pytest_unconfigure(config):
    stats = config.pluginmanager.get_plugin("terminalreporter").stats
    print(f"{len(stats.get('passed', []))} passed, {len(stats.get('failed', []) + stats.get('error', []))} failed")


@pytest.fixture(scope="session")
def browser():
    with chromium() as browser:
        yield browser


@pytest.fixture
def start(pytestconfig, tmp_path):
    with contextlib.ExitStack() as stack:
        yield lambda **options: stack.enter_context(HttpReplicas(pytestconfig.option.binary, tmp_path, **options))


@pytest.fixture
def cluster(start):
    return start()


@pytest.fixture
def alone(start):
    """One replica is enough where the test is not about replicas, and it starts faster."""
    return start(replicas=1)


@pytest.fixture
def page(browser, start, request):
    """A tab. The test fails if a script throws, or if the console shows an error or a warning that it did not provoke.

    It depends on `start`, so that it closes before the replicas end.
    """
    provoked = [text for marker in request.node.iter_markers("provokes") for text in marker.args]
    errors = []

    def on_console(message):
        if message.type in ("error", "warning") and not any(text in message.text for text in provoked):
            errors.append(f"{message.text} {message.location['url']}")

    # The browser does not know the CA that a test makes.
    with browser.new_context(viewport=DESKTOP, timezone_id="UTC", ignore_https_errors=True) as context:
        context.set_default_timeout(TIMEOUT * 1000)
        page = context.new_page()
        page.on("console", on_console)
        page.on("pageerror", lambda error: errors.append(error.stack))
        page.on("dialog", lambda dialog: (errors.append(f"a script opened {dialog.type}"), dialog.dismiss()))
        yield page
    assert errors == []


@pytest.fixture
def look(page, pytestconfig):
    """Takes screenshots in light, in dark and on a phone, and checks that the page is no wider than either screen."""

    def look(name):
        for suffix, scheme, size in [("phone", "light", PHONE), ("dark", "dark", DESKTOP), ("light", "light", DESKTOP)]:
            page.set_viewport_size(size)
            page.emulate_media(color_scheme=scheme)
            # Playwright would hide the caret by an inline style.
            page.screenshot(path=pytestconfig.option.screenshots / f"{name}-{suffix}.png", full_page=True, caret="initial")
            assert page.evaluate("document.documentElement.scrollWidth") <= size["width"], suffix

    return look
