"""Submits the console's settings forms over HTTP, as a browser without JavaScript does."""

import html
import html.parser
import re

import requests

from conftest import PASSWORD, PATIENCE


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


class Visitor:
    def __init__(self, node, name="admin", password=PASSWORD):
        self.node, self.session = node, requests.Session()
        self.post("login", {"name": name, "password": password})

    def get(self, path):
        return self.session.get(f"{self.node.url}/console/{path}", timeout=PATIENCE)

    def form(self, path):
        return Fields(self.get(path).text).values

    def post(self, path, fields, node=None):
        url = (node or self.node).url
        return self.session.post(f"{url}/console/{path}", data=fields, headers={"Origin": url}, timeout=PATIENCE)


def text(answer):
    return " ".join(html.unescape(re.sub("<[^>]*>", " ", answer.text)).split())


def stored(node, key):
    """The value of a property that is listed only while it is stored."""
    answer = node.api("GET", f"/system/properties/{key}")
    return {name.lstrip("@"): value for name, value in answer.json().items()}["value"] if answer.ok else None


def audit(node):
    return node.api("GET", "/logs/security").json()["logs"]
