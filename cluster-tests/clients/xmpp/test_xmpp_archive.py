"""Everybody finds their messages in the archive, at any node."""

import asyncio
from datetime import datetime, timedelta, timezone

import pytest
from slixmpp.exceptions import IqError

from harness.cli import cli_output
from harness.faults import Clock
from harness.health import expect, overview
from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import Client, Raw, logged_in

EVE, KIM, LEA = (f"{name}@{DOMAIN}" for name in ("eve", "kim", "lea"))


@pytest.fixture(scope="module")
def talk(cluster):
    """What Eve and Kim have said to each other, and what Lea has told Eve."""
    for name in ("eve", "kim", "lea"):
        create_user(cluster[0], name)

    async def run():
        async with logged_in(cluster[0], EVE) as eve, logged_in(cluster[1], KIM) as kim, logged_in(cluster[2], LEA) as lea:
            for client in (eve, kim):
                client.send_presence()
            ways = ((eve, kim), (kim, eve), (lea, eve))
            for number in range(24):
                sender, receiver = ways[number % 3]
                sender.send_message(receiver.boundjid.bare, f"number {number}", mtype="chat")
                await receiver.wait("message")
            eve.send_message(EVE, "note")
            await eve.wait("message")

    asyncio.run(run())
    return [f"number {number}" for number in range(24)]


def ask(node, question, user=EVE):
    """Logs in with slixmpp and asks its plugin for the archive."""

    async def run():
        client = Client(user)
        client.register_plugin("xep_0313")
        await client.login(node)
        try:
            return await question(client.plugin["xep_0313"])
        finally:
            await client.disconnect()

    return asyncio.run(run())


async def bodies(pages):
    return [message["mam_result"]["forwarded"]["stanza"]["body"] async for message in pages]


async def stamps(pages):
    return [message["mam_result"]["forwarded"]["delay"]["stamp"] async for message in pages]


@pytest.mark.smoke
def test_every_node_has_the_same_archive(cluster, talk):
    for node in cluster:
        assert ask(node, lambda mam: bodies(mam.iterate(rsm={"max": 7}))) == [*talk, "note"]
        backwards = ask(node, lambda mam: bodies(mam.iterate(reverse=True, rsm={"max": 7})))
        assert backwards == ["note", *reversed(talk)]
    assert ask(cluster[0], lambda mam: bodies(mam.iterate()), KIM) == [text for at, text in enumerate(talk) if at % 3 < 2]


def test_messages_are_found_by_contact_and_by_time(cluster, talk):
    def found(**query):
        return ask(cluster[1], lambda mam: bodies(mam.iterate(**query)))

    assert found(with_jid=LEA) == talk[2::3]
    assert found(with_jid=EVE) == ["note"]
    assert found(with_jid=f"{LEA}/nowhere") == []
    now = datetime.now(timezone.utc)
    assert found(start=now + timedelta(days=1)) == found(end=now - timedelta(days=1)) == []
    assert len(found(start=now - timedelta(days=1), end=now + timedelta(days=1))) == 25


def test_form_and_ends(cluster, talk):
    fields = ask(cluster[0], lambda mam: mam.get_fields())
    assert {"with", "start", "end", "before-id", "after-id", "ids"} <= set(fields.get_fields())
    metadata = ask(cluster[2], lambda mam: mam.get_archive_metadata())["mam_metadata"]
    assert metadata["start"]["id"] != metadata["end"]["id"]
    assert metadata["start"]["timestamp"] <= metadata["end"]["timestamp"]


def test_ids_do_not_tell_how_much_others_write(cluster, talk):
    async def results(mam):
        return [message["mam_result"]["id"] async for message in mam.iterate()]

    ids = ask(cluster[0], results)
    assert ids == ask(cluster[2], results), "every node knows a message by the same id"
    assert len(set(ids)) == len(ids) and not any(id.isdecimal() for id in ids) and ids != sorted(ids)


def test_nobody_reads_the_archive_of_others(cluster, talk):
    with pytest.raises(IqError) as refused:
        ask(cluster[0], lambda mam: mam.retrieve(jid=KIM))
    assert refused.value.condition == "forbidden"


def query(client, form="", page="", more=""):
    """The results and the last answer, as text."""
    fields = "".join(f"<field var='{name}'><value>{value}</value></field>" for name, value in form.items()) if form else ""
    kind = "<field var='FORM_TYPE' type='hidden'><value>urn:xmpp:mam:2</value></field>"
    client.send(
        f"<iq type='set' id='q'><query xmlns='urn:xmpp:mam:2' queryid='f'><x xmlns='jabber:x:data' type='submit'>{kind}{fields}</x>"
        f"<set xmlns='http://jabber.org/protocol/rsm'>{page}</set>{more}</query></iq>"
    )
    return "".join(stanza for stanza in client.collect("iq", id="q") if stanza.get("id") == "q" or stanza.all("result"))


def test_pages_by_hand(cluster, talk):
    client = Raw(cluster[0]).start_tls().login("eve", "raw")
    last = query(client, page="<max>2</max><before/>")
    assert last.index("number 23") < last.index("note") < last.index("<fin") and "complete" not in last
    assert last.count("queryid='f'") == 2
    flipped = query(client, page="<max>2</max><before/>", more="<flip-page/>")
    assert flipped.index("note") < flipped.index("number 23")
    first = last.split("<first>")[1].split("<")[0]
    assert "number 23" in query(client, {"ids": first}) and "complete='true'" in query(client, {"after-id": first})
    assert "number 22" not in query(client, page=f"<max>1</max><after>{first}</after>")
    assert "<count>25</count>" in query(client, page="<max>0</max>")


@pytest.mark.parametrize(
    ("form", "page", "condition"),
    [
        ({"after-id": "99999999"}, "", "item-not-found"),
        ({"ids": "unknown"}, "", "item-not-found"),
        ({}, "<before>99999999</before>", "item-not-found"),
        ({"with": "@"}, "", "jid-malformed"),
        ({"start": "yesterday"}, "", "bad-request"),
        ({"colour": "green"}, "", "feature-not-implemented"),
        ({}, "<index>3</index>", "feature-not-implemented"),
        ({}, "<max>many</max>", "bad-request"),
    ],
)
def test_a_wrong_query_is_refused(cluster, talk, form, page, condition):
    client = Raw(cluster[1]).start_tls().login("eve", "wrong")
    assert f"<{condition} " in query(client, form, page)


def test_clients_learn_that_everything_is_archived(cluster, talk):
    client = Raw(cluster[0]).start_tls().login("eve", "prefs")
    for kind, default, answer in (("get", "", "default='always'"), ("set", " default='always'", "default='always'"), ("set", " default='never'", "<not-allowed")):
        client.send(f"<iq type='{kind}' id='p'><prefs xmlns='urn:xmpp:mam:2'{default}/></iq>")
        assert answer in client.expect("iq", id="p")


def test_a_new_account_finds_nothing_of_the_old_one(cluster, talk):
    assert cluster[0].api("DELETE", "/users/lea").status_code == 200
    create_user(cluster[0], "lea")
    assert ask(cluster[2], lambda mam: bodies(mam.iterate()), LEA) == []


@pytest.fixture
def write_on():
    """Writes to the archive of a node that is started on another day, counted from today."""
    nodes, clock = [], Clock()

    def write(day, text):
        async def run():
            async with logged_in(node, KIM) as kim:
                kim.send_message(EVE, text, mtype="chat")
                await kim.plugin["xep_0199"].ping(DOMAIN)

        for node in nodes:
            node.halt()
        clock.jump(datetime.now(timezone.utc) + timedelta(days=day) - clock.now())
        if nodes:
            [node] = nodes
            node.resume()
        else:
            node = Node("[xmpp]\narchive_days = 365\n", faults=[clock]).serving()
            nodes.append(node)
            for name in ("eve", "kim"):
                create_user(node, name)
        asyncio.run(run())
        return node

    yield write
    assert all(node.stop() == 0 for node in nodes)


def test_a_jump_across_a_restart_holds_the_purge_until_it_is_confirmed(write_on):
    def kept():
        return ask(node, lambda mam: bodies(mam.iterate()))

    for day, text in ((-400, "old"), (0, "back")):
        node = write_on(day, text)
        eventually(lambda node=node: any(one["name"] == "cluster-time" and one["lastRunDate"] for one in overview(node)["workers"]), "a checkpoint")
    expect(node, "cluster_time", "warning", "deletions by age are held")
    cli_output(node, "cluster", "compact")
    assert kept() == ["old", "back"]

    cli_output(node, "cluster", "confirm-time", "--yes")
    eventually(lambda: kept() == ["back"], "the purge")


@pytest.mark.smoke
def test_a_wrong_clock_purges_nothing_and_dates_no_later_message(write_on):
    for day, text in ((0, "before"), (400, "wrong"), (400, "still wrong"), (0, "right")):
        node = write_on(day, text)
    assert ask(node, lambda mam: bodies(mam.iterate())) == ["before", "wrong", "still wrong", "right"]
    days = [date.toordinal() for date in ask(node, lambda mam: stamps(mam.iterate()))]
    assert [day - days[0] in (0, 1) for day in days] == [True, False, False, True], days


def test_the_archive_has_a_greatest_size():
    node = Node("[xmpp]\narchive_messages = 2\n").serving()
    for name in ("eve", "kim"):
        create_user(node, name)

    async def write():
        async with logged_in(node, KIM) as kim:
            for number in range(5):
                kim.send_message(EVE, f"number {number}", mtype="chat")
            await kim.plugin["xep_0199"].ping(DOMAIN)

    asyncio.run(write())
    node.restart()
    eventually(lambda: ask(node, lambda mam: bodies(mam.iterate())) == ["number 3", "number 4"], "the purge")
    assert node.stop() == 0
