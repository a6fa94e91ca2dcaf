"""The system's chromium."""

import contextlib
import shutil

from playwright.sync_api import sync_playwright

DESKTOP = {"width": 1152, "height": 800}
PHONE = {"width": 375, "height": 740}
# A name of another site whose owner has pointed it at this machine.
REBOUND = "rebound.test"
# The name of a proxy on this machine, with the names below it. No other name resolves.
PROXY = "proxy.test"


@contextlib.contextmanager
def chromium():
    rules = f"--host-resolver-rules=MAP {REBOUND} 127.0.0.1, MAP *{PROXY} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=[rules, "--no-proxy-server"])
        with contextlib.closing(browser):
            yield browser


def cells(page, section, text):
    """The cells of the row that has this text."""
    return page.locator(f"#{section} tbody tr", has_text=text).locator("td")


def press(place, name):
    place.get_by_role("button", name=name, exact=True).click()


def search(page, text):
    page.get_by_label("Id, key or group").fill(text)
    page.keyboard.press("Enter")


def sign_in(page, token):
    page.get_by_label("Token").fill(token)
    page.keyboard.press("Enter")


def two_polls(page):
    """Returns when a whole poll has begun and was drawn."""
    for _ in range(2):
        with page.expect_response(lambda response: "status.json" in response.url and "prefix" not in response.url):
            pass
