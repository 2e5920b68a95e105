"""Takes the pictures of the console for the documentation: from three nodes with people who talk, and from six that suffer failures.

make pictures          (MINUTES: how long the cluster runs first, to fill the history; default 15. ONLY: pages or failures)
"""

import asyncio
import contextlib
import math
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

from harness.browser import WebBrowser
from harness.certificates import Authority
from harness.cli import cli_output
from harness.cluster import start_cluster
from harness.console import Console, log_in
from harness.metrics import is_leader
from harness.network import Network
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.xmpp.client import Client

PEOPLE = {
    "mira": "Mira Holt", "tobias": "Tobias Lind", "aisha": "Aisha Khan", "jonas": "Jonas Weber", "yuki": "Yuki Tanaka", "elena": "Elena Rossi",
    "sam": "Sam Okafor", "noor": "Noor de Vries", "petr": "Petr Novák", "lucia": "Lucía Gómez",
}  # fmt: skip
ROOMS = {"tea": "Tea kitchen", "incident-412": "Incident 412: slow logins", "night-shift": "Night shift", "design": "Design"}
WORDS = ["The logins are fast again.", "Who looks at the second node?", "I do.", "Thanks!", "The kettle is on."]
PRESENCE = [("", ""), ("away", ""), ("", "in a call"), ("dnd", "at lunch"), ("xa", "")]
WARM_UP_SECONDS = 60 * float(os.environ.get("MINUTES", "15"))
ZONES = ["berlin", "berlin", "dublin", "dublin", "paris", "paris"]

# The name of the file, the page, the colours, and the width.
PICTURES = [
    ("overview", "", "light", 1280),
    ("overview-dark", "", "dark", 1280),
    ("sessions", "sessions", "light", 1280),
    ("audit", "audit?by=REST+API", "light", 1280),
    ("settings", "settings", "light", 1280),
    ("settings-topic", "topic?name=login", "light", 1280),
    ("ldap", "directory-settings", "light", 1280),
    ("certificates", "certificates", "light", 1280),
]


class HostName:
    """Runs a node on a machine that seems to have this name."""

    def __init__(self, name: str):
        self.environment = {}
        self.launcher = ["unshare", "--user", "--map-root-user", "--uts", "sh", "-c", f'hostname {name} && exec "$0" "$@"']


@contextlib.contextmanager
def running(size: int, **options) -> Iterator[list[Node]]:
    nodes = start_cluster(size, faults=lambda index: [HostName(f"hearth-{index + 1}")], **options)
    try:
        yield nodes
    finally:
        for node in nodes:
            node.kill()


def save(browser: WebBrowser, file: pathlib.Path) -> None:
    browser.picture(file, whole=False)
    subprocess.run(["pngquant", "--force", "--nofs", "--strip", "--output", file, file], check=True)


def furnish(node: Node):
    """Makes accounts, rooms and groups."""
    for name, full in PEOPLE.items():
        create_user(node, name)
        node.api("PUT", f"/users/{name}", json={"name": full, "email": f"{name}@{DOMAIN}"})
    for name, title in ROOMS.items():
        room = {"roomName": name, "naturalName": title, "description": title, "persistent": True, "publicRoom": True, "logEnabled": True}
        node.api("POST", "/chatrooms", json=room)
    node.api("POST", "/groups", json={"name": "On call", "description": "Whoever is woken at night", "members": ["mira", "jonas"]})
    node.api("POST", "/system/properties", json={"@key": "xmpp.client.idle", "@value": "600000"})
    node.api("POST", "/lockouts/petr")
    node.api("DELETE", "/lockouts/petr")


async def talk(nodes: list[Node], pictures):
    """Has people talk while the pictures are taken."""
    clients = []
    for number, name in enumerate(PEOPLE):
        client = Client(f"{name}@{DOMAIN}/{'phone' if number % 3 else 'laptop'}")
        client.register_plugin("xep_0045")
        await client.login(nodes[number % 3])
        show, status = PRESENCE[number % len(PRESENCE)]
        client.send_presence(pshow=show or None, pstatus=status or None)
        for room in ["tea"] if number % 2 else ["incident-412", "night-shift"]:
            client.plugin["xep_0045"].join_muc(f"{room}@conference.{DOMAIN}", name)
        clients.append(client)
    taking = asyncio.ensure_future(asyncio.to_thread(pictures))
    number = 0
    while not taking.done():
        number += 1
        room = "tea" if number % len(clients) % 2 else "incident-412"
        clients[number % len(clients)].send_message(f"{room}@conference.{DOMAIN}", WORDS[number % len(WORDS)], mtype="groupchat")
        await asyncio.to_thread(nodes[number % 3].api, "GET", "/users")
        await asyncio.sleep(1.5 + math.sin(number / 40))
    await taking


def complete_setup(node: Node) -> None:
    """Installs a certificate and makes a backup."""
    with tempfile.TemporaryDirectory() as folder:
        issued = Authority(pathlib.Path(folder), name="Example CA").issue()
        Console(node).post("certificates", "install", files=issued.body()).raise_for_status()
        cli_output(node, "backup", folder)


def take_first_steps(node: Node, folder: pathlib.Path) -> None:
    with contextlib.closing(WebBrowser()) as browser:
        browser.resize(1280, 800)
        log_in(browser, node)
        save(browser, folder / "first-steps.png")


def take_pages(nodes: list[Node], folder: pathlib.Path):
    url = nodes[0].url
    complete_setup(nodes[0])
    time.sleep(WARM_UP_SECONDS)
    browser = WebBrowser()
    log_in(browser, nodes[0])
    # The charts need a few of their moments.
    browser.wait("return (document.querySelector('#chart-people polyline')?.getAttribute('points').split(' ').length ?? 0) >= 5", timeout=120)
    for name, page, theme, width in PICTURES:
        browser.resize(width, 800)
        browser.click(f"footer button[value={theme}]")
        browser.wait("return document.documentElement.dataset.theme === arguments[0]", theme)
        browser.open(f"{url}/console/{page}")
        save(browser, folder / f"{name}.png")
    browser.close()


def take_failures(nodes: list[Node], network: Network, folder: pathlib.Path) -> None:
    """A healthy cluster, a broken link, a lost zone, their incidents, and the loss of the quorum."""

    def take(name: str, page: str, last: str, widths: tuple[int, ...] = (1280,)) -> None:
        """The picture ends below the element `last`."""
        for width in widths:
            browser.resize(width, 1200)
            browser.open(f"{nodes[0].url}/console/{page}")
            bottom = browser.wait("return document.querySelector(arguments[0])?.getBoundingClientRect().bottom", last)
            browser.resize(width, int(bottom) + 14)
            save(browser, folder / f"{name}{'-phone' if width < 600 else ''}.png")

    def wait_for(condition: str) -> None:
        browser.open(f"{nodes[0].url}/console/cluster")
        browser.wait("return document.querySelector(arguments[0])", condition, timeout=120)

    def take_cluster(name: str, condition: str) -> None:
        wait_for(condition)
        time.sleep(12)  # until the findings have settled
        browser.wait("return document.querySelector(arguments[0])", condition)
        take(f"cluster-{name}", "cluster", "#links", (1280, 390))

    healthy = "main:has(.dot.good):not(:has(.broken, .absent))"
    complete_setup(nodes[0])
    with contextlib.closing(WebBrowser()) as browser:
        log_in(browser, nodes[0])
        time.sleep(WARM_UP_SECONDS)
        take_cluster("healthy", healthy)
        one, other = (next(at for at in zone if not is_leader(nodes[at])) for zone in ((2, 3), (4, 5)))
        links = [network.link(one, other), network.link(other, one)]
        for link in links:
            link.clear()
        take_cluster("broken-link", ".broken")
        for link in links:
            link.set()
        wait_for(healthy)
        time.sleep(60)  # until the incident is closed, or the next fault would reopen it
        for at in (4, 5):
            network.cut(at)
        take_cluster("lost-zone", ".zone.lost")
        for at in (4, 5):
            network.heal(at)
        wait_for("main:not(:has(.broken, .absent))")
        time.sleep(20)
        take("history", f"history?range={int(WARM_UP_SECONDS) + 150}s", "#history-fsync_time_p99")
        take("incidents", "incidents", "#past")
        network.cut(0)
        wait_for("#critical p")
        take("critical", "users", "main:is(#critical:has(p) + *) tbody tr:nth-child(3)")


def take_all_pages(output: pathlib.Path) -> None:
    with running(3) as nodes:
        take_first_steps(nodes[0], output)
        furnish(nodes[0])
        asyncio.run(talk(nodes, lambda: take_pages(nodes, output)))


def take_all_failures(output: pathlib.Path) -> None:
    network = Network(lambda caller, callee: 0 if ZONES[caller] == ZONES[callee] else 0.012 - 0.002 * (caller // 2 + callee // 2))
    with running(len(ZONES), network=network, config=lambda index: f'[cluster]\nzone = "{ZONES[index]}"\n') as nodes:
        furnish(nodes[0])
        asyncio.run(talk(nodes, lambda: take_failures(nodes, network, output)))


def main():
    output = pathlib.Path(sys.argv[1])
    output.mkdir(exist_ok=True)
    parts = {"pages": take_all_pages, "failures": take_all_failures}
    for name in os.environ.get("ONLY", "").split() or parts:
        parts[name](output)


main()
