"""Hearth behind a reverse proxy that strips a path prefix, or drops the port from the Host header."""

import contextlib
from urllib.parse import urljoin

import pytest
import requests

from harness.browser import WebBrowser
from harness.node import DOMAIN, PASSWORD, SECRET, Node
from harness.pagination import API, OWN, get, walk
from harness.servers.haproxy import TRUSTING
from harness.servers.nginx import PREFIX, balanced
from harness.waiting import TIMEOUT

GROUPS = ["a/b c", "d", "e"]


@pytest.fixture(scope="module")
def node():
    node = Node(TRUSTING).serving()
    for name in GROUPS:
        assert node.api("POST", "/groups", json={"name": name}).ok
    yield node
    node.kill()


@pytest.fixture
def proxy(node):
    with balanced([node]) as proxy:
        yield proxy


def session_from(address):
    session = requests.Session()
    session.get_adapter("http://").init_poolmanager(1, 1, source_address=(address, 0))
    return session


@pytest.mark.needs("nginx")
def test_links_and_redirects_keep_the_prefix(proxy):
    root, first = proxy.url + PREFIX, f"{PREFIX}{API}/groups?limit=1"
    assert get(proxy, first).links["next"]["url"].startswith(first)
    assert [group["name"] for group in walk(proxy, first, 3)] == GROUPS
    assert get(proxy, f"{PREFIX}{API}/groups/a%2Fb%20c").json()["name"] == GROUPS[0]

    line = '{"method":"POST","path":"system/properties","body":{"key":"a","value":"b"}}\n'
    job = requests.post(f"{root}{OWN}/jobs", line, headers={"Authorization": SECRET, "Content-Type": "application/x-ndjson"}, timeout=TIMEOUT)
    assert urljoin(root, job.headers["Location"]).startswith(f"{root}{OWN}/jobs/")
    assert f"{root}/http-bind/" in get(proxy, f"{PREFIX}/.well-known/host-meta").text
    assert get(proxy, f"{PREFIX}/").url.startswith(f"{root}/console/login")
    assert requests.get(f"{root}/metrics", timeout=TIMEOUT).status_code == 404


@pytest.mark.needs("nginx", "chromium")
def test_the_api_documentation_loads_and_sends_requests_under_the_prefix(proxy):
    with contextlib.closing(WebBrowser()) as browser:
        browser.open(f"{proxy.url}{PREFIX}/plugins/restapi/docs")
        for button in ('[data-path="/restapi/v1/system/liveness"]', ".try-out__btn", ".execute"):
            browser.wait("const button = document.querySelector(arguments[0]); button?.click(); return !!button", button)
        browser.wait("return !!document.querySelector('.live-responses-table')")
        fetched = browser.run("return performance.getEntries().filter(one => one.initiatorType === 'fetch').map(one => one.name)")
        assert fetched == [f"{proxy.url}{PREFIX}{API}/{path}" for path in ("openapi.yaml", "system/liveness")]


@pytest.mark.parametrize(
    ("source", "prefix", "expected"),
    [("127.0.0.1", "/a/b/", "/a/b"), ("127.0.0.2", "/a", ""), ("127.0.0.1", "//other.example", ""), ("127.0.0.1", "/a>", "")],
)
def test_only_a_path_from_a_trusted_proxy_is_a_prefix(node, source, prefix, expected):
    headers = {"Authorization": SECRET, "X-Forwarded-Prefix": prefix}
    page = session_from(source).get(f"{node.url}{API}/groups?limit=1", headers=headers, timeout=TIMEOUT)
    assert page.links["next"]["url"].startswith(f"{expected}{API}/groups?")


@pytest.mark.parametrize(
    ("source", "port", "status"), [("127.0.0.1", "8100", 303), ("127.0.0.1", "80", 403), ("127.0.0.1", None, 403), ("127.0.0.2", "8100", 403)]
)
def test_a_login_without_a_port_in_the_host_needs_that_port_from_a_trusted_proxy(node, source, port, status):
    headers = {"Host": DOMAIN, "Origin": f"http://{DOMAIN}:8100", "X-Forwarded-Port": port}
    form = {"name": "admin", "password": PASSWORD}
    answer = session_from(source).post(f"{node.url}/console/login", form, headers=headers, allow_redirects=False, timeout=TIMEOUT)
    assert (answer.status_code, "$http_host" in answer.text) == (status, status == 403)
