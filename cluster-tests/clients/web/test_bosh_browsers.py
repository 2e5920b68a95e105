"""Unmodified Strophe.js and Converse in Chromium, over BOSH through the shipped HAProxy configuration, which is round-robin."""

import contextlib
import functools
import http.server
import re
import threading

import pytest
import requests

from harness import npm
from harness.browser import WebBrowser
from harness.cluster import start_cluster
from harness.node import DOMAIN, SECRET
from harness.ports import free_port
from harness.rest import create_user
from harness.servers.haproxy import TRUSTING, balanced
from harness.uploads import LISTENER
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.bosh import Session, port_of
from harness.xmpp.client import wait_for_pubsub
from web.converse import POLICY, ConverseWindow, Page
from web.support import new_user, over_tcp, tell

pytestmark = pytest.mark.needs("chromium", "haproxy", "npm")


ANN = f"ann@{DOMAIN}"


@pytest.fixture(scope="module")
def browser():
    with contextlib.closing(WebBrowser()) as browser:
        yield browser


@pytest.fixture(scope="module")
def nodes(browser):
    nodes = start_cluster(config=f'{LISTENER}{TRUSTING}[web]\nlisten = "127.0.0.1:0"\nallow_plain = true\n')
    try:
        for node in nodes:
            port_of(node, "http")
        create_user(nodes[0], "ann")
        for node in nodes:
            wait_for_pubsub(node, "ann")
        yield nodes
    finally:
        for node in nodes:
            node.kill()


@pytest.fixture(scope="module")
def balancer(nodes):
    with balanced(nodes) as balancer:
        wait_until_balanced(balancer)
        yield balancer


def wait_until_balanced(balancer):
    eventually(lambda: all(balancer.server("web", number).get("status") == "UP" for number in range(3)), "three nodes behind HAProxy")


def open_requests(balancer, listener):
    backend = {"http": "web", "api": "bosh"}[listener]
    return sum(int(balancer.server(backend, number)["scur"]) for number in range(3))


def service(balancer, listener="http"):
    return f"http://127.0.0.1:{port_of(balancer, listener)}/http-bind/"


@contextlib.contextmanager
def site(folder, balancer):
    """Serves a page from another origin than BOSH."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), functools.partial(Page, directory=folder)) as server:
        server.policy = POLICY.format(f"{service(balancer)} {service(balancer, 'api')}")
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()


def split_by_session(nodes, user):
    """The node that has the user's session, and the others."""
    (home,) = (node for node in nodes if f"{user}@" in local_sessions(node))
    return home, [node for node in nodes if node is not home]


def local_sessions(node):
    return " ".join(jid for jid, session in node.sessions().items() if session["node"] == "Local")


def forwarded(node):
    metrics = requests.get(f"{node.url}/metrics", headers={"Authorization": SECRET}, timeout=TIMEOUT).text
    return int(re.search(r'hearth_xmpp_bosh_requests_total\{session="(?!local)\w+"\} (\d+)', metrics)[1])


def restart(node, balancer, meanwhile):
    node.halt()
    meanwhile()
    node.resume()
    wait_until_balanced(balancer)


class Chat:
    """The page strophe/index.html."""

    def __init__(self, browser):
        self.browser = browser

    def do(self, what, *arguments):
        return self.browser.run(f"return chat.{what}(...arguments)", *arguments)

    def wait_until_online(self):
        self.browser.wait("return chat.isOnline()")

    def receives(self, *texts):
        """Waits for the last of these messages, and checks that they are all that came since the last call."""
        try:
            eventually(lambda: texts[-1] in self.do("texts"), texts[-1])
        except AssertionError:
            print(*(line[:400] for line in self.do("traffic")[-30:]), *self.browser.complaints()[:20], sep="\n")
            raise
        assert self.do("takeTexts") == list(texts)


@pytest.fixture(scope="module")
def strophe(tmp_path_factory):
    return npm.install("strophe", tmp_path_factory.mktemp("strophe"))


@pytest.fixture
def chat(strophe, browser, balancer):
    with site(strophe, balancer) as url:
        browser.open(url)
        yield Chat(browser)
        browser.open("about:blank")


@pytest.mark.parametrize("listener", ["http", "api"])
def test_strophe_attaches_to_the_session_of_a_backend_and_keeps_it_across_reloads(chat, browser, nodes, balancer, listener):
    user, ann, before = new_user(nodes), over_tcp(nodes[0]), [forwarded(node) for node in nodes]
    backend = Session([balancer]).login(user)
    tell(ann, user, "before the page has loaded")
    chat.do("attach", service(balancer, listener), backend.jid, backend.sid, backend.rid + 1)
    chat.receives("before the page has loaded")

    def answer(text):
        # Once the page's ping is answered, the node holds this request and no poll follows. A request that is still on its
        # way when the page unloads would be lost, and the next page would wait behind the gap.
        chat.wait_until_online()
        chat.do("write", f"{ANN}/desk", text)
        assert ann.expect("message", child="body").body == text

    answer("the page has loaded")
    for number in range(4):
        page = browser.call("GET", "url")
        if number % 2:
            browser.open("about:blank")
            eventually(lambda: open_requests(balancer, listener) == 0, "the end of the old page's request")
        else:
            browser.call("POST", "refresh")
        tell(ann, user, f"question {number}")
        if number % 2:
            browser.open(page)
        chat.receives(f"question {number}")
        answer(f"answer {number}")
    assert (chat.do("sid"), chat.do("logins")) == (backend.sid, 0)
    assert sum(forwarded(node) > count for node, count in zip(nodes, before, strict=True)) >= 2


def test_strophe_chats_while_nodes_restart(chat, nodes, balancer):
    user = new_user(nodes)
    chat.do("logIn", service(balancer), f"{user}@{DOMAIN}/web", "secret")
    chat.wait_until_online()
    home, (forwarder, third) = split_by_session(nodes, user)
    ann, sid = over_tcp(third), chat.do("sid")

    def talk():
        for number in range(6):
            tell(ann, user, f"question {number}")
            chat.receives(f"question {number}")
            chat.do("write", f"{ANN}/desk", f"answer {number}")
            assert ann.expect("message", child="body").body == f"answer {number}"

    restart(forwarder, balancer, talk)
    talk()
    assert (chat.do("sid"), chat.do("logins")) == (sid, 1)

    chat.do("ping")  # a further request, which acknowledges the last question
    restart(home, balancer, lambda: tell(ann, user, "while its node is down"))
    chat.receives("while its node is down")
    talk()
    assert chat.do("logins") == 2


def test_converse_chats_across_a_reload_and_while_nodes_restart(browser, nodes, balancer, tmp_path):
    user, heard = new_user(nodes), []
    settings = {"bosh_service_url": service(balancer), "auto_reconnect": True, "omemo_default": False}
    with site(npm.install("converse", tmp_path), balancer) as url:
        device = ConverseWindow(browser, url)
        device.window = browser.call("GET", "window")

        def load():
            browser.open(url)
            device.do("logIn", f"{user}@{DOMAIN}", "secret", None, settings)
            device.has(True, "hasStarted")

        def hear(text):
            tell(ann, user, text)
            heard.append(text)
            device.has(heard, "texts", ANN)

        def talk(text):
            hear(text)
            device.do("say", ANN, f"yes, {text}")
            assert ann.expect("message", child="body").body == f"yes, {text}"

        load()
        home, (forwarder, third) = split_by_session(nodes, user)
        ann, sid = over_tcp(third).send("<presence/>"), device.do("sid")
        talk("tea")
        load()
        talk("after the reload")
        restart(forwarder, balancer, lambda: talk("while another node is down"))
        talk("when it is back")
        assert device.do("sid") == sid
        restart(home, balancer, lambda: hear("while its node is down"))
        talk("in a new session")
        assert device.do("sid") != sid and device.do("foreign") == []
        browser.open("about:blank")
