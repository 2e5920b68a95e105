"""Attachments, metadata, replies and threads, between the API and XMPP clients."""

import asyncio
import json
import pathlib

import pytest

from harness.chat_api import (
    INVALID,
    STORE,
    account,
    archived,
    bodies,
    conversations,
    create_group,
    edit,
    events,
    failure,
    fetch,
    get,
    position,
    post,
    ready,
    reply,
    retract,
    send,
    stanza_id,
    succeeds,
)
from harness.cli import cli_output, run_cli
from harness.cluster import start_cluster
from harness.node import DOMAIN, jid
from harness.waiting import TIMEOUT
from harness.xmpp.client import logged_in
from harness.xmpp.user import body, create_room

PICTURE, INVOICE = "https://shop.example/tea.png?size=2&format=%3Cpng%3E", "http://shop.example/invoice.pdf"
EXTRAS = {
    "attachments": [{"url": PICTURE, "description": "Tea & <cake> 🍰"}, {"url": INVOICE}],
    "metadata": {"order": 1042, "lines": [{"name": "<b>]]>&'\"", "price": 1.5, "gift": None}], "note": "für\nzwei \u0001"},
    "thread": "order <1042>",
}
NO_EXTRAS = {"attachments": [], "metadata": None, "thread": None}


@pytest.fixture(scope="module")
def nodes():
    nodes = start_cluster()
    yield ready(nodes)
    for node in nodes:
        node.kill()


def extras(message):
    return {name: message[name] for name in EXTRAS}


def oob(url, description=""):
    return f"<x xmlns='jabber:x:oob'><url>{url.replace('&', '&amp;')}</url>{description and f'<desc>{description}</desc>'}</x>"


def payload(text):
    return f"<payload xmlns='urn:xmpp:json-msg:0' datatype='urn:example:shop'><json xmlns='urn:xmpp:json:0'>{text}</json></payload>"


@pytest.mark.smoke
def test_every_read_returns_the_extras_and_clients_get_them_as_standard_extensions(nodes, talk):
    question, start = talk.answer(body("Where is my invoice?")), position(nodes[0])
    message = talk.post("Here 🍰", replyTo=stanza_id(question), **EXTRAS)
    assert message.body == f"Here 🍰\n{PICTURE}\n{INVOICE}"
    assert [one.text for one in message.xml.findall("{jabber:x:oob}x/{*}url")] == [PICTURE, INVOICE]
    assert json.loads(message.xml.findtext("{urn:xmpp:json-msg:0}payload/{urn:xmpp:json:0}json")) == EXTRAS["metadata"]
    assert message.xml.findtext("{jabber:client}thread") == EXTRAS["thread"]
    author = f"{talk.archive}/Bob" if talk.is_room else talk.bob.jid
    assert message.xml.find("{urn:xmpp:reply:0}reply").attrib == {"id": talk.name(question), "to": author}

    for read in (
        talk.state(message),
        talk.listed()[-1],
        talk.listed(updates="true")[-1],
        archived(nodes[2], talk.bobs_archive, text="🍰")[0],
        get(nodes[2], f"/users/{talk.bob.user}/conversations")["conversations"][0]["lastMessage"],
        events(nodes[2], start)[0]["data"],
        events(nodes[2], start, updates="true")[0]["data"],
    ):
        assert (read["id"], read["body"], read["replyTo"], extras(read)) == (stanza_id(message), "Here 🍰", stanza_id(question), EXTRAS)
    assert (extras(talk.state(question)), talk.state(question)["replyTo"]) == (NO_EXTRAS, None)


def test_an_attachment_without_text_has_only_its_url_as_the_body_so_that_clients_show_it_inline(nodes, talk):
    message = talk.post(None, attachments=[{"url": PICTURE}])
    assert message.body == message.all("url")[0].text == PICTURE
    assert [one["attachments"] for one in talk.listed()] == [[{"url": PICTURE}]]
    assert [unread for *_, unread in conversations(nodes[2], talk.bob.user)] == [1]


def test_the_extras_of_a_client_appear_in_the_api_without_unsafe_links_and_invalid_json(talk):
    talk.write(body("see") + oob(PICTURE, "Tea") + oob(INVOICE) + payload('{"order":7}') + "<thread parent='p'>t1</thread>")
    talk.write(body("unsafe") + oob("javascript:alert(1)") + oob("ftp://shop.example/a") + "<x xmlns='jabber:x:oob'/>" + payload("{"))
    talk.write(body("not an object") + payload("[1]"))
    first = {"attachments": [{"url": PICTURE, "description": "Tea"}, {"url": INVOICE}], "metadata": {"order": 7}, "thread": "t1"}
    assert [extras(one) for one in talk.listed()] == [first, NO_EXTRAS, NO_EXTRAS]


@pytest.mark.parametrize(("talk", "by"), [("chat", "api"), ("chat", "client"), ("room", "api")], indirect=["talk"])
def test_a_payload_is_delivered_but_is_never_unread_and_is_read_only_with_updates(nodes, talk, by):
    talk.post("text")
    start = position(nodes[0])
    message = talk.post(None, metadata={"typing": True}) if by == "api" else talk.write(payload('{"typing":true}') + STORE)
    assert message.body is None
    assert bodies(talk.listed()) == ["text"] and events(nodes[2], start) == []
    (event,) = events(nodes[2], start, updates="true")
    assert event["type"] == "messages.created"
    for read in (event["data"], talk.listed(updates="true")[-1], talk.state(message)):
        assert (read["id"], read["body"], read["metadata"]) == (stanza_id(message), None, {"typing": True})
    assert conversations(nodes[2], talk.bob.user) == [(talk.to_ann, "text", 1)]


@pytest.mark.parametrize(("talk", "by"), [("chat", "api"), ("room", "client")], indirect=["talk"])
def test_the_reply_of_a_client_names_the_archive_id_and_its_state_omits_the_quotation(talk, by):
    question = talk.say(by, "Tea 🍰?")
    quotation = "> Tea 🍰?\n"
    fallback = f"<fallback xmlns='urn:xmpp:fallback:0' for='urn:xmpp:reply:0'><body start='0' end='{len(quotation)}'/></fallback>"
    answer = talk.answer(body(f"{quotation}Yes") + reply(talk.name(question)) + fallback)
    assert [(one["body"], one["replyTo"]) for one in (talk.listed()[-1], talk.state(answer))] == [
        (f"{quotation}Yes", stanza_id(question)),
        ("Yes", stanza_id(question)),
    ]
    unknown = talk.answer(body("What?") + reply("unknown") + fallback.replace("start='0'", "start='99'"))
    assert (talk.state(unknown)["body"], talk.state(unknown)["replyTo"]) == ("What?", None)


def test_a_reply_to_a_correction_is_a_reply_to_the_original(talk):
    original = talk.write(body("Tae?"))
    correction = talk.edit("client", original, "Tea?")
    for answer in (talk.answer(body("Yes") + reply(talk.name(correction))), talk.post("Well?", replyTo=stanza_id(correction))):
        assert talk.state(answer)["replyTo"] == stanza_id(original)


def test_an_edit_keeps_the_extras_and_a_retraction_removes_them(talk):
    question = talk.answer(body("Where is my invoice?"))
    message = talk.post("Hree", replyTo=stanza_id(question), **EXTRAS)
    correction = talk.edit("api", message, "Here")
    assert correction.body == f"Here\n{PICTURE}\n{INVOICE}"
    assert [len(correction.all(name)) for name in ("url", "json", "thread", "reply")] == [2, 1, 1, 1]
    state = talk.state(message)
    assert (state["body"], state["replyTo"], extras(state)) == ("Here", stanza_id(question), EXTRAS)
    talk.retract("api", message)
    assert extras(talk.state(message)) == NO_EXTRAS
    assert "shop.example" not in json.dumps([talk.listed(), talk.listed(updates="true")])


def test_reply_to_must_name_a_message_of_the_same_conversation(nodes):
    ann, bob, cyd = (account(nodes[0]) for _ in range(3))
    tea, lab = create_room(nodes[0], jid(ann)), create_room(nodes[0], jid(ann))
    ids = {(sender, to): send(nodes[0], to, "hello", sender)["id"] for sender, to in [(ann, bob), (ann, cyd), (cyd, bob), (ann, tea), (ann, lab)]}
    notice = send(nodes[0], bob, "from the server")["id"]
    for sender, to, own in [(ann, bob, ids[ann, bob]), (bob, ann, ids[ann, bob]), (bob, tea, ids[ann, tea]), (None, bob, notice)]:
        for other in {*ids.values(), notice, "unknown", ""} - {own}:
            assert failure(post(nodes[1], to, "reply", sender, replyTo=other)) == INVALID, (sender, to, other)
        sent = send(nodes[1], to, "reply", sender, replyTo=own)
        assert fetch(nodes[2], to, sent["id"])["replyTo"] == own
    assert failure(post(nodes[1], None, "reply", ann, group=create_group(nodes[0], bob), replyTo=ids[ann, bob])) == INVALID


def test_extras_are_accepted_up_to_their_limits_and_refused_beyond(nodes):
    ann = account(nodes[0])
    links = [{"url": f"{INVOICE}?{number}"} for number in range(21)]
    filler = "x" * (16 * 1024 - len('{"a":""}'))
    bad_urls = ("", "https://", "javascript:alert(1)", "data:text/html,a", "/invoice.pdf", "https://a b", "https://a/\0", INVOICE + "x" * 2048)
    for to in (ann, create_room(nodes[0], jid(ann))):
        for fields in [
            {"attachments": links},
            *({"attachments": [{"url": url}]} for url in bad_urls),
            *({"attachments": one} for one in ([{}], [INVOICE], {"url": INVOICE}, [{"url": INVOICE, "size": 1}])),
            {"attachments": [{"url": INVOICE, "description": "\0"}]},
            *({"metadata": one} for one in ([], "text", 1, {"a": filler + "x"})),
            *({"thread": one} for one in ("", "ü" * 129, "\0", 1)),
        ]:
            assert post(nodes[0], to, "text", **fields).status_code == 400, str(fields)[:200]
        for text, fields in [(None, {}), (None, {"attachments": []}), (None, {"thread": "t"}), (" ", {"metadata": {}})]:
            assert failure(post(nodes[0], to, text, **fields)) == INVALID, fields
        assert archived(nodes[1], to, updates="true") == []
        largest = {"attachments": links[:20], "metadata": {"a": filler}, "thread": "ü" * 128}
        assert extras(fetch(nodes[1], to, send(nodes[0], to, "text", **largest)["id"])) == largest


def test_each_member_of_a_group_gets_the_extras(nodes):
    members = [account(nodes[0]) for _ in range(2)]
    send(nodes[0], None, "news", group=create_group(nodes[0], *members), **EXTRAS)
    assert [[extras(one) for one in archived(nodes[1], name)] for name in members] == [[EXTRAS]] * 2


def test_a_retry_of_a_reply_with_extras_is_delivered_once(nodes, talk):
    fields = {"replyTo": stanza_id(talk.answer(body("question"))), "headers": {"Idempotency-Key": talk.ann.user}, **EXTRAS}
    assert len({send(node, talk.to_bob, "answer", talk.ann.user, **fields)["id"] for node in nodes}) == 1
    assert bodies(talk.listed()) == ["question", "answer"]


def test_slixmpp_and_the_api_understand_each_others_attachments_replies_edits_reactions_and_retractions(nodes):
    ann, bot = account(nodes[0]), account(nodes[0])

    async def converse():
        async with logged_in(nodes[1], ann) as client:
            for number in (66, 308, 424, 444, 447, 461):
                client.register_plugin(f"xep_{number:04}")
            for name in ("message_correction", "message_retract"):
                client.happened[name] = asyncio.Queue()
                client.add_event_handler(name, client.happened[name].put_nowait)
            client.send_presence()

            async def next_of_ann():
                """The last message of the conversation, once the server has stored what the client has sent."""
                await client.plugin["xep_0054"].publish_vcard(client.plugin["xep_0054"].make_vcard(), timeout=TIMEOUT)
                return archived(nodes[2], bot, updates="true")[-1]

            question = client.make_message(jid(bot), INVOICE, mtype="chat")
            question["thread"] = "t1"
            question.append(client.plugin["xep_0447"].get_sfs(path=pathlib.Path(__file__), uris=[INVOICE]))
            question.send()
            asked = await next_of_ann()
            assert (asked["attachments"], asked["thread"]) == ([{"url": INVOICE}], "t1")

            id = send(nodes[0], ann, "Tae", bot, attachments=[{"url": PICTURE}], replyTo=asked["id"], thread="t1")["id"]
            answer = await client.wait("message")
            assert (answer["oob"]["url"], answer["reply"]["id"], answer["thread"]) == (PICTURE, question["id"], "t1")
            succeeds(edit(nodes[0], bot, id, "Tea"))
            correction = await client.wait("message_correction")
            assert (correction["replace"]["id"], correction["body"]) == (answer["id"], f"Tea\n{PICTURE}")

            client.plugin["xep_0444"].send_reactions(jid(bot), answer["id"], ["👍"])
            thanks = client.plugin["xep_0461"].make_reply(jid(bot), answer["id"], "Tea", mto=jid(bot), mbody="Tahnks", mtype="chat")
            thanks.send()
            state = await next_of_ann()
            assert (state["body"], state["replyTo"]) == ("Tahnks", id)
            assert fetch(nodes[2], bot, id)["reactions"] == [{"emoji": "👍", "count": 1, "from": [jid(ann)]}]
            client.plugin["xep_0308"].build_correction(thanks["id"], jid(bot), mbody="Thanks").send()
            state = await next_of_ann()
            assert (state["body"], state["replyTo"]) == ("Thanks", id)
            client.plugin["xep_0424"].send_retraction(jid(bot), thanks["id"])
            assert (await next_of_ann())["retracted"]

            succeeds(retract(nodes[0], bot, id))
            assert (await client.wait("message_retract"))["retract"]["id"] == answer["id"]

    asyncio.run(converse())


def test_the_command_line_sends_extras(nodes):
    ann = account(nodes[0])
    first = send(nodes[0], ann, "first")["id"]
    options = ["--attach", PICTURE, "--attach", INVOICE, "--metadata", '{"order":1042}', "--thread", "t1", "--reply-to", first]
    sent = fetch(nodes[1], ann, cli_output(nodes[0], "message", "send", "--to", ann, "--quiet", *options, "second").strip())
    assert (sent["from"], sent["body"], sent["replyTo"]) == (DOMAIN, "second", first)
    assert extras(sent) == {"attachments": [{"url": PICTURE}, {"url": INVOICE}], "metadata": {"order": 1042}, "thread": "t1"}
    for metadata in ("{", "[]"):
        assert run_cli(nodes[0], "message", "send", "--to", ann, "--metadata", metadata, "third").returncode != 0
    assert bodies(archived(nodes[1], ann)) == ["first", "second"]


def test_the_command_line_sends_an_attachment_without_text(nodes):
    ann = account(nodes[0])
    cli_output(nodes[0], "message", "send", "--to", ann, "--attach", PICTURE)
    assert [one["attachments"] for one in archived(nodes[1], ann)] == [[{"url": PICTURE}]]
