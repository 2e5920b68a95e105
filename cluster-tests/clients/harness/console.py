"""Clients of the web console: over HTTP, as a browser without JavaScript, and a login in a real browser."""

import html
import html.parser
import re

import requests

from harness.node import PASSWORD
from harness.waiting import TIMEOUT


class Fields(html.parser.HTMLParser):
    """What the first POST form of a page's content submits. As on the server, the first value of a name counts."""

    def __init__(self, page):
        super().__init__()
        self.values, self.inputs, self.select, self.textarea = {}, {}, None, None
        self.feed(re.search('<form class="form".*?</form>', page, re.DOTALL)[0])

    def handle_starttag(self, tag, attrs):
        attrs = dict(attrs)
        name = attrs.get("name")
        if name and tag != "button":
            self.inputs.setdefault(name, {"tag": tag} | attrs)
        if tag == "input" and "disabled" not in attrs and (attrs.get("type") != "checkbox" or "checked" in attrs):
            self.values.setdefault(name, attrs.get("value", ""))
        elif tag == "select":
            self.select = name
        elif tag == "option" and ("selected" in attrs or self.select not in self.values):
            self.values[self.select] = attrs["value"]
        elif tag == "textarea":
            self.textarea, self.values[name] = name, ""

    def handle_data(self, data):
        if self.textarea:
            self.values[self.textarea] += data

    def handle_endtag(self, tag):
        self.textarea = None


def _submit_login(session, node, name, password):
    form, origin = {"name": name, "password": password}, {"Origin": node.url}
    return session.post(f"{node.url}/console/login", data=form, headers=origin, allow_redirects=False, timeout=TIMEOUT)


def console_session(node, name="admin", password=PASSWORD):
    """An HTTP session that is logged in to the console."""
    session = requests.Session()
    answer = _submit_login(session, node, name, password)
    assert answer.is_redirect and session.cookies, f"{name} cannot log in: {answer.status_code} {text(answer)}"
    return session


def console_admits(node, name, password):
    """Whether a login with these credentials opens a page."""
    with requests.Session() as session:
        _submit_login(session, node, name, password)
        page = session.get(f"{node.url}/console/about", timeout=TIMEOUT)
    assert page.ok, text(page)
    return page.url.endswith("/about")


class Visitor:
    """A console session that submits exactly the fields it is given, to any node, and returns every response."""

    def __init__(self, node, name="admin", password=PASSWORD):
        self.node, self.session = node, console_session(node, name, password)

    def get(self, path):
        return self.session.get(f"{self.node.url}/console/{path}", timeout=TIMEOUT)

    def form(self, path):
        return Fields(self.get(path).text).values

    def post(self, path, fields, node=None):
        url = (node or self.node).url
        return self.session.post(f"{url}/console/{path}", data=fields, headers={"Origin": url}, timeout=TIMEOUT)


def text(answer):
    return " ".join(html.unescape(re.sub("<[^>]*>", " ", answer.text)).split())


def stored(node, key):
    """The value of a property, or None if it is not stored."""
    answer = node.api("GET", f"/properties/{key}", own=True)
    return answer.json()["value"] if answer.ok and answer.json()["stored"] else None


def audit(node):
    return node.api("GET", "/logs/security").json()["logs"]


def log_in(browser, node):
    browser.open(f"{node.url}/console/login")
    browser.call("DELETE", "cookie")
    browser.open(f"{node.url}/")
    browser.type("#name", "admin")
    browser.type("#password", PASSWORD)
    browser.click("button")
    browser.wait("return location.pathname === '/console/'")


class Console:
    """A console session that requires pages to load, and adds the CSRF token to the forms that it submits."""

    def __init__(self, node, password=PASSWORD, name="admin"):
        self.url, self.session = f"{node.url}/console/", console_session(node, name, password)
        self.session.headers["Origin"] = node.url

    def get(self, path, **query):
        answer = self.session.get(self.url + path, params=query)
        assert answer.status_code == 200, answer.text
        return answer

    def post(self, path, action, files=None, **fields):
        hidden = dict(re.findall('type="hidden" name="(token|id)" value="([^"]*)"', self.get("about").text))
        return self.session.post(self.url + path, data=hidden | {"do": action} | fields, files=files)
