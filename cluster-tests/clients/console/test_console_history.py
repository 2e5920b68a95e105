"""The console's charts, periods and cluster page in a real browser."""

import contextlib
import datetime
import re

import pytest
from axe_core_python.base import AXE_SCRIPT

from harness.browser import ELEMENT, WebBrowser
from harness.cluster import leader, start_cluster
from harness.console import Console, Visitor, log_in, text
from harness.network import Network
from harness.rest import create_user, node_id
from harness.waiting import eventually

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
    browser.type(MEMORY, HOME)
    tip = browser.wait("return document.querySelector('.chart-tip')?.textContent")
    assert "GMT+5:30" in tip and tip.count("no data") == 3


def shown_period(browser):
    return [datetime.datetime.fromisoformat(browser.run(f"return document.getElementById('{end}').value")) for end in ("from", "to")]


def test_dragging_zooms_and_the_period_is_entered_in_local_time(browser, cluster):
    browser.open(f"{cluster[0].url}/console/history?range=24h&node=1")
    plot = {ELEMENT: browser.find(".u-over")}
    width = browser.run("arguments[0].scrollIntoView({block: 'center'}); return arguments[0].clientWidth", plot)
    first, second = ({"type": "pointerMove", "origin": plot, "x": x, "y": 0} for x in (0, width // 4))
    drag = [first, {"type": "pointerDown", "button": 0}, second, {"type": "pointerUp", "button": 0}]
    browser.call("POST", "actions", actions=[{"type": "pointer", "id": "mouse", "actions": drag}])
    browser.wait("return location.search.includes('node=1&from=') && document.readyState === 'complete'")
    start, end = shown_period(browser)
    assert (end - start).total_seconds() == pytest.approx(6 * 3600, rel=0.05)
    browser.click(".filters button")
    browser.wait("return location.search.endsWith('node=1') && document.readyState === 'complete'")
    assert shown_period(browser) == [start, end]
    in_utc = start - datetime.timedelta(hours=5, minutes=30)
    assert browser.run("return new URLSearchParams(location.search).get('from')") == f"{in_utc.isoformat()}.000Z"


def test_the_audit_log_is_filtered_by_date(cluster):
    create_user(cluster[0], "dated")
    visitor = Visitor(cluster[0])
    day = datetime.date.fromisoformat(re.search('datetime="(.{10})', visitor.get("audit?about=dated").text)[1])
    assert "No matches" not in text(visitor.get(f"audit?about=dated&from={day}&to={day}"))
    for outside in (f"from={day + datetime.timedelta(1)}", f"to={day - datetime.timedelta(1)}"):
        assert "No matches" in text(visitor.get(f"audit?about=dated&{outside}"))
    for page in ("audit", "logs", "history"):
        assert "must be a date" in text(visitor.get(f"{page}?from=yesterday"))
        assert "before its end" in text(visitor.get(f"{page}?from={day}&to=2020-01-01"))


def test_a_link_shows_its_round_trip_until_it_breaks(cleanup):
    network = Network(lambda caller, callee: 0.005)
    nodes = start_cluster(3, network)
    for node in nodes:
        cleanup.callback(node.kill)
    observer = leader(nodes)
    caller, callee = (node for node in nodes if node is not observer)
    console, ends = Console(observer), (node_id(caller), node_id(callee))

    def link():
        members = observer.api("GET", "/cluster/nodes", own=True).json()
        return {(member["id"], link["node"]): link for member in members for link in member["links"] or []}.get(ends, {})

    eventually(lambda: 0.01 <= (link().get("roundTripSeconds") or 0) < 0.1, "a round trip without the 100 ms delay of a ping")
    assert '<div id="critical"></div>' in console.get("users").text
    network.link(nodes.index(caller), nodes.index(callee)).clear()
    eventually(lambda: console.get("cluster").text.count('class="broken"') == 1, "one broken direction")
    assert link() == {"node": ends[1], "reachable": False, "roundTripSeconds": None}


def test_the_charts_are_accessible_and_fit_a_phone(browser, cluster):
    browser.resize(375, 700)
    browser.complaints()
    for theme, page in (("light", "history"), ("dark", "history?range=30d&node=1"), ("light", "cluster"), ("dark", "cluster")):
        browser.open(f"{cluster[0].url}/console/{page}")
        browser.run("document.documentElement.dataset.theme = arguments[0]", theme)
        browser.run(AXE_SCRIPT)
        assert browser.run("return axe.run({resultTypes: ['violations']}).then((found) => found.violations)") == []
        assert browser.run("return document.documentElement.scrollWidth") <= 375
        assert browser.complaints() == []
