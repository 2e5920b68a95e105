"""The console's charts in a real browser."""

import contextlib

import pytest
from axe_core_python.base import AXE_SCRIPT

from harness.browser import WebBrowser
from harness.console import log_in

pytestmark = pytest.mark.needs("chromium")


MEMORY = "#history-memory .plot"
HOME = "\ue011"


@pytest.fixture(scope="module")
def browser(cluster):
    with contextlib.closing(WebBrowser()) as browser:
        browser.call("POST", "goog/cdp/execute", cmd="Emulation.setTimezoneOverride", params={"timezoneId": "Asia/Kolkata"})
        log_in(browser, cluster[0])
        yield browser


def test_a_chart_has_a_line_for_each_node_and_shows_values_in_local_time(browser, cluster):
    browser.open(f"{cluster[0].url}/console/history")
    browser.wait("return document.querySelectorAll('#history-memory .legend b').length === 3")
    assert "Started version" in browser.text()
    browser.open(f"{cluster[0].url}/console/history?range=24h")
    ticks = browser.run(f"return [...document.querySelectorAll('{MEMORY} .ticks text')].map((tick) => tick.textContent)")
    assert set(ticks) == {"00:00", "06:00", "12:00", "18:00"}
    browser.type(MEMORY, HOME)
    tip = browser.wait("return document.querySelector('.chart-tip')?.textContent")
    assert "GMT+5:30" in tip and tip.count("no data") == 3


def test_the_charts_are_accessible_and_fit_a_phone(browser, cluster):
    browser.resize(375, 700)
    browser.complaints()
    for theme, page in (("light", "history"), ("dark", "history?range=30d&node=1")):
        browser.open(f"{cluster[0].url}/console/{page}")
        browser.run("document.documentElement.dataset.theme = arguments[0]", theme)
        browser.run(AXE_SCRIPT)
        assert browser.run("return axe.run({resultTypes: ['violations']}).then((found) => found.violations)") == []
        assert browser.run("return document.documentElement.scrollWidth") <= 375
        assert browser.complaints() == []
