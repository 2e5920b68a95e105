"""Takes the pictures of the console for the documentation: from three nodes, with people who talk.

make pictures          (MINUTES: how long the cluster runs first, to fill the history; default 30)
"""

import asyncio
import contextlib
import math
import os
import pathlib
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from harness.browser import WebBrowser
from harness.certificates import Authority
from harness.cli import cli_output
from harness.console import Console, log_in
from harness.node import DOMAIN, Node
from harness.ports import free_ports
from harness.rest import create_user, node_id
from harness.waiting import eventually
from harness.xmpp.client import Client

PEOPLE = {
    "mira": "Mira Holt", "tobias": "Tobias Lind", "aisha": "Aisha Khan", "jonas": "Jonas Weber", "yuki": "Yuki Tanaka", "elena": "Elena Rossi",
    "sam": "Sam Okafor", "noor": "Noor de Vries", "petr": "Petr Novák", "lucia": "Lucía Gómez",
}  # fmt: skip
ROOMS = {"tea": "Tea kitchen", "incident-412": "Incident 412: slow logins", "night-shift": "Night shift", "design": "Design"}
WORDS = ["The logins are fast again.", "Who looks at the second node?", "I do.", "Thanks!", "The kettle is on."]
PRESENCE = [("", ""), ("away", ""), ("", "in a call"), ("dnd", "at lunch"), ("xa", "")]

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
    ("incidents", "incidents", "light", 1280),
    ("history", "history", "light", 1280),
]


def named(name: str, folder: str) -> str:
    """A program that runs Hearth on a machine that seems to have this name."""
    file = pathlib.Path(folder) / name
    file.write_text(
        f'#!/bin/sh\nexec unshare --user --map-root-user --uts sh -c \'hostname {name} && exec "$0" "$@"\' {os.environ["HEARTH_BIN"]} "$@"\n'
    )
    file.chmod(0o755)
    return str(file)


def start(folder: str) -> list[Node]:
    addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
    common = ["--cluster-seeds", ",".join(addresses), "--cluster-bootstrap-expect", "3"]
    programs = [named(f"hearth-{number}", folder) for number in (1, 2, 3)]
    nodes = []
    for program, address in zip(programs, addresses, strict=True):
        os.environ["HEARTH_BIN"] = program
        node = Node(options=["--cluster-listen", address, *common], start=False)
        nodes.append(node)
    with ThreadPoolExecutor() as pool:
        list(pool.map(Node.resume, nodes))
    eventually(lambda: len(nodes[0].voters()) == 3, "the vote of every node")
    return nodes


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
        await asyncio.sleep(1.5 + math.sin(number / 40))
    await taking


def complete_setup(node: Node) -> None:
    """Installs a certificate and makes a backup."""
    with tempfile.TemporaryDirectory() as folder:
        issued = Authority(pathlib.Path(folder), name="Example CA").issue()
        Console(node).post("certificates", "install", files=issued.body()).raise_for_status()
        cli_output(node, "backup", folder)


def drain_briefly(node: Node) -> None:
    """Leaves a past incident."""
    for action, line in (("drain", "Warning: [drained]"), ("undrain", "Cleared: [drained]")):
        Console(node).post("node", action, node=node_id(node), anyway="yes").raise_for_status()
        eventually(lambda line=line: line in "".join(node.log), line)


def take_first_steps(node: Node, folder: pathlib.Path) -> None:
    with contextlib.closing(WebBrowser()) as browser:
        browser.resize(1280, 800)
        log_in(browser, node)
        browser.picture(folder / "first-steps.png", whole=False)


def take(nodes: list[Node], folder: pathlib.Path):
    url = nodes[0].url
    seconds = 60 * float(os.environ.get("MINUTES", "30"))
    complete_setup(nodes[0])
    time.sleep(seconds / 2)
    for node in nodes[1:]:
        drain_briefly(node)
    eventually(lambda: nodes[0].api("POST", "/cluster/transfer", own=True).ok, "a transfer of leadership")
    time.sleep(seconds / 2)
    browser = WebBrowser()
    log_in(browser, nodes[0])
    # The charts need a few of their moments.
    browser.wait("return (document.querySelector('#chart-people polyline')?.getAttribute('points').split(' ').length ?? 0) >= 5", timeout=120)
    for name, page, theme, width in PICTURES:
        browser.resize(width, 800)
        browser.click(f"footer button[value={theme}]")
        browser.wait("return document.documentElement.dataset.theme === arguments[0]", theme)
        browser.open(f"{url}/console/{page}")
        browser.picture(folder / f"{name}.png", whole=width < 1000)
    browser.close()


def main():
    output = pathlib.Path(sys.argv[1])
    output.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as folder:
        nodes = start(folder)
        take_first_steps(nodes[0], output)
        furnish(nodes[0])
        asyncio.run(talk(nodes, lambda: take(nodes, output)))
        for node in nodes:
            node.stop()


main()
