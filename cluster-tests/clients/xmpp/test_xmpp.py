"""XMPP clients log in to any node, and the API of every node sees and ends their sessions."""

import asyncio
import re
import socket
import ssl

import pytest

from harness.cluster import start_cluster
from harness.node import DOMAIN, PASSWORD
from harness.rest import create_user
from harness.waiting import TIMEOUT, eventually
from harness.xmpp.client import HEADER, Client, Raw, logged_in

MECHANISMS = ["SCRAM-SHA-256", "SCRAM-SHA-1", "PLAIN"]


@pytest.fixture(scope="module")
def users(node, cluster):
    for one in (node, cluster[0]):
        for name in ("ann", "bob", "cid"):
            create_user(one, name)


@pytest.fixture(autouse=True)
def _users(users):
    pass


@pytest.mark.parametrize("way", ["starttls", "tls"])
@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_a_client_logs_in_with_each_mechanism(node, mechanism, way):
    async def run():
        async with logged_in(node, "ann", way, mechanism=mechanism) as client:
            session = node.sessions()[client.boundjid.full]
            assert session["username"] == "ann" and session["secure"] is True
            assert session["node"] == "Local" and session["sessionStatus"] == "Authenticated"

    asyncio.run(run())


@pytest.mark.parametrize("mechanism", MECHANISMS)
@pytest.mark.parametrize("user", ["ann", "nobody"])
def test_a_wrong_password_and_an_unknown_name_are_refused_alike(node, mechanism, user):
    async def run():
        client = Client(user, "wrong", mechanism=mechanism)
        client.begin(node)
        failure = await client.wait("failed_auth")
        assert failure["condition"] == "not-authorized"
        await client.disconnect()

    asyncio.run(run())


@pytest.mark.smoke
def test_every_node_lists_a_session_and_ends_it(cluster):
    async def run():
        client = Client(f"ann@{DOMAIN}/phone")
        jid = await client.login(cluster[0])
        assert jid == f"ann@{DOMAIN}/phone"
        for at, node in enumerate(cluster):
            assert node.sessions()[jid]["node"] == ("Local" if at == 0 else "Remote")
            counts = node.api("GET", "/system/statistics/sessions").json()
            assert counts == {"clusterSessions": 1, "localSessions": 1 if at == 0 else 0}
        assert cluster[2].api("DELETE", "/sessions/ann").status_code == 200
        assert all(node.sessions() == {} for node in cluster)
        assert (await client.wait("stream_error"))["condition"] == "not-authorized"
        await client.wait("disconnected")

    asyncio.run(run())


def test_one_session_is_ended_by_its_full_address(cluster):
    async def run():
        phone, desk = Client(f"bob@{DOMAIN}/phone"), Client(f"bob@{DOMAIN}/desk")
        await phone.login(cluster[0])
        await desk.login(cluster[1])
        assert cluster[2].api("DELETE", f"/sessions/bob@{DOMAIN}%2Fphone", own=True).status_code == 200
        assert (await phone.wait("stream_error"))["condition"] == "not-authorized"
        assert list(cluster[0].sessions()) == [f"bob@{DOMAIN}/desk"]
        await desk.disconnect()

    asyncio.run(run())


def test_what_a_client_keeps_for_itself_comes_back(node):
    storage = "<query xmlns='jabber:iq:private'><notes xmlns='storage:rosternotes'>{}</notes></query>"
    client = Raw(node).start_tls().login("cid")
    assert "<notes xmlns='storage:rosternotes'/>" in client.send(f"<iq type='get' id='1'>{storage.format('')}</iq>").expect("iq", id="1")
    client.send(f"<iq type='set' id='2'>{storage.format('<note>hi</note>')}</iq>").until("id='2'")
    assert "<note>hi</note>" in client.send(f"<iq type='get' id='3'>{storage.format('')}</iq>").expect("iq", id="3")


def test_a_session_shows_the_presence_of_the_client(node):
    async def run():
        async with logged_in(node, "bob") as client:
            jid = client.boundjid.full
            assert node.api("GET", "/sessions/bob").json() == {"sessions": []}
            client.send_presence(pshow="dnd", pstatus="in a meeting", ppriority=5)
            session = await asyncio.to_thread(eventually, lambda: node.api("GET", "/sessions/bob").json()["sessions"], "presence")
            assert session[0]["sessionId"] == jid
            assert (session[0]["presenceStatus"], session[0]["presenceMessage"]) == ("Do Not Disturb", "in a meeting")
            assert session[0]["priority"] == 5

    asyncio.run(run())


@pytest.mark.smoke
def test_a_locked_account_loses_its_sessions_and_cannot_log_in(cluster):
    async def run():
        client = Client("bob")
        await client.login(cluster[1])
        assert cluster[0].api("POST", "/lockouts/bob").status_code == 201
        assert (await client.wait("stream_error"))["condition"] == "not-authorized"
        try:
            again = Client("bob", mechanism="PLAIN")
            again.begin(cluster[2])
            assert (await again.wait("failed_auth"))["condition"] == "account-disabled"
            await again.disconnect()
        finally:
            assert cluster[0].api("DELETE", "/lockouts/bob").status_code == 200

    asyncio.run(run())


def test_a_deleted_user_loses_the_session(cluster):
    async def run():
        create_user(cluster[0], "eve")
        client = Client("eve")
        jid = await client.login(cluster[1])
        assert cluster[2].api("DELETE", "/users/eve").status_code == 200
        assert jid not in cluster[0].sessions()
        assert (await client.wait("stream_error"))["condition"] == "not-authorized"

    asyncio.run(run())


def test_a_broadcast_reaches_every_session(cluster):
    async def run():
        clients = [Client(user) for user in ("ann", "bob", "cid")]
        for client, node in zip(clients, cluster):
            await client.login(node)
        assert cluster[1].api("POST", "/messages/users", json={"body": "Maintenance at 22:00 & later"}).status_code == 201
        for client in clients:
            message = await client.wait("message")
            assert (message["type"], message["from"], message["body"]) == ("headline", DOMAIN, "Maintenance at 22:00 & later")
            await client.disconnect()

    asyncio.run(run())


def test_the_newer_of_two_sessions_with_one_address_stays(cluster):
    async def run():
        old, new = Client(f"cid@{DOMAIN}/desk"), Client(f"cid@{DOMAIN}/desk")
        await old.login(cluster[0])
        await new.login(cluster[1])
        assert (await old.wait("stream_error"))["condition"] == "conflict"
        assert cluster[2].sessions()[f"cid@{DOMAIN}/desk"]["node"] == "Remote"
        assert cluster[1].sessions()[f"cid@{DOMAIN}/desk"]["node"] == "Local"
        await new.disconnect()

    asyncio.run(run())


def test_what_clients_ask_after_login_is_answered(node):
    async def run():
        async with logged_in(node, "ann") as client:
            info = await client.plugin["xep_0030"].get_info(jid=DOMAIN)
            assert ("server", "im", None, "Hearth") in info["disco_info"]["identities"]
            assert "urn:xmpp:ping" in info["disco_info"]["features"]
            assert await client.plugin["xep_0199"].ping(DOMAIN) < 60
            version = await client.plugin["xep_0092"].get_version(DOMAIN)
            assert version["software_version"]["name"] == "Hearth"
            await client.plugin["xep_0202"].get_entity_time(DOMAIN)
            roster = await client.get_roster()
            assert roster["type"] == "result"

    asyncio.run(run())


def test_capabilities_are_named_and_old_clients_get_their_session(node):
    client = Raw(node).start_tls().login("ann")
    named = re.search("<c [^>]*/>", client.features)[0]
    version = "#".join(re.search(f"{name}='([^']*)'", named)[1] for name in ("node", "ver"))
    client.send("<iq type='set' id='s'><session xmlns='urn:ietf:params:xml:ns:xmpp-session'/></iq>")
    assert client.expect("iq", id="s").get("type") == "result"
    client.send(f"<iq type='get' id='c' to='{DOMAIN}'><query xmlns='http://jabber.org/protocol/disco#info' node='{version}'/></iq>")
    assert "<feature var='urn:xmpp:ping'/>" in client.expect("iq", id="c")


def test_direct_tls_is_named_by_alpn(node):
    context = ssl.create_default_context(cafile=node.certificate)
    context.set_alpn_protocols(["xmpp-client"])
    with socket.create_connection(("127.0.0.1", node.ports["tls"]), TIMEOUT) as plain, context.wrap_socket(plain, server_hostname=DOMAIN) as client:
        assert client.selected_alpn_protocol() == "xmpp-client"


def test_a_vcard_is_the_same_for_clients_and_the_api(node):
    async def run():
        async with logged_in(node, "ann") as client:
            card = client.plugin["xep_0054"].make_vcard()
            card["FN"] = "Ann <&> Example"
            await client.plugin["xep_0054"].publish_vcard(card)
            assert "Ann &lt;&amp;&gt; Example" in node.api("GET", "/users/ann/vcard", accept="application/xml").text
            async with logged_in(node, "bob") as other:
                seen = await other.plugin["xep_0054"].get_vcard(f"ann@{DOMAIN}")
                assert seen["vcard_temp"]["FN"] == "Ann <&> Example"

    asyncio.run(run())


def test_administrators_have_commands(node):
    async def run():
        async with logged_in(node, "admin", password=PASSWORD) as client:
            node_name = "http://jabber.org/protocol/admin#add-user"
            first = await client.plugin["xep_0050"].send_command(DOMAIN, node_name)
            assert first["command"]["status"] == "executing"
            form = first["command"]["form"]
            form["type"] = "submit"
            form["values"] = {"accountjid": f"zoe@{DOMAIN}", "password": "secret", "password-verify": "secret"}
            session = first["command"]["sessionid"]
            done = await client.plugin["xep_0050"].send_command(DOMAIN, node_name, action="complete", payload=form, sessionid=session)
            assert done["command"]["status"] == "completed"
        async with logged_in(node, "zoe"):
            pass
        assert node.api("DELETE", "/users/zoe").status_code == 200

    asyncio.run(run())


def test_commands_do_what_the_api_does(node):
    """At the domain, and at the administrator's own address, where Openfire has them."""
    own, prefix = f"admin@{DOMAIN}", "http://jabber.org/protocol/admin#"

    async def run():
        async with logged_in(node, "admin", password=PASSWORD) as client:
            listed = await client.plugin["xep_0050"].get_commands(own)
            assert len(listed["disco_items"]["items"]) == 26

            async def command(name, **values):
                first = (await client.plugin["xep_0050"].send_command(own, prefix + name))["command"]
                if first["status"] == "completed":
                    return str(first)
                form = first["form"]
                form["type"] = "submit"
                form["values"] = values
                done = await client.plugin["xep_0050"].send_command(own, prefix + name, action="complete", payload=form, sessionid=first["sessionid"])
                assert done["command"]["status"] == "completed"
                return str(done["command"])

            kim = f"kim@{DOMAIN}"
            assert "passwords do not match" in await command("add-user", accountjid=kim, password="one", **{"password-verify": "two"})
            assert "<note" not in await command("add-user", accountjid=kim, password="secret", **{"password-verify": "secret"})
            assert "<note" not in await command("disable-user", accountjids=[kim])
            assert kim in await command("get-disabled-users-list")
            assert "<value>1</value>" in await command("get-disabled-users-num")
            assert "<note" not in await command("reenable-user", accountjids=[kim])
            assert "missing required input: user JID and password" in await command("change-user-password", accountjid=kim, password="  ")
            assert "<note" not in await command("change-user-password", accountjid=kim, password="new")
            async with logged_in(node, "kim", password="new"):
                assert kim in await command("get-online-users-list")
                assert "onlineresources" in await command("user-stats", accountjids=[kim])
            assert "jabber:iq:roster" in await command("get-user-roster", accountjids=[kim])
            assert re.search(r"lastlogin.*<value>20\d\d-", await command("get-user-lastlogin", accountjids=[kim]))
            assert own in str((await client.plugin["xep_0050"].send_command(own, prefix + "edit-admin"))["command"])
            assert "<note" not in await command("delete-user", accountjids=[kim])
            # What the server says by itself: to everybody at each login, and to new accounts.
            assert "<note" not in await command("set-motd", motd="Tea <at> five")
            assert "Tea <at> five" in (await client.wait("message"))["body"]
            assert "<note" not in await command("set-welcome", welcome="Be kind")
            assert "<note" not in await command("add-user", accountjid=kim, password="secret")
            async with logged_in(node, "kim") as new:
                new.send_presence()
                assert {(await new.wait("message"))["body"] for _ in range(2)} == {"Tea <at> five", "Be kind"}
            for name in ("motd", "welcome"):
                assert "<note" not in await command(f"delete-{name}")
            assert "Be kind" not in str((await client.plugin["xep_0050"].send_command(own, prefix + "set-welcome"))["command"])
            async with logged_in(node, "kim") as new:
                new.send_presence()
                await new.plugin["xep_0199"].ping(DOMAIN)
                assert new.happened["message"].empty()
            assert "<note" not in await command("delete-user", accountjids=[kim])
            assert "type=\"error\"" in await command("reenable-user", accountjids=[kim])

    asyncio.run(run())


def test_a_request_for_acknowledgements_before_the_login_fails_alone(node):
    client = Raw(node).start_tls()
    client.send(HEADER).until("</stream:features>")
    enable = "<enable xmlns='urn:xmpp:sm:3'/>"
    client.send(f"{enable}<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='NONE'/>")
    assert "unexpected-request" in client.until("</failed>")
    assert "<invalid-mechanism" in client.until("</failure>")
    # Who does not go on is not kept for the 30 s of a login.
    client.socket.settimeout(20)
    assert "<connection-timeout" in client.send(enable).rest()


def test_clients_make_accounts_only_where_that_is_allowed(node):
    register = "<iq type='set' id='r'><query xmlns='jabber:iq:register'><username>new</username><password>secret</password></query></iq>"

    def ask():
        client = Raw(node).start_tls()
        features = client.send("<?xml version='1.0'?><stream:stream to='example.org' version='1.0' xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>").until("</stream:features>")
        client.send(register)
        return "iq-register" in features, client.until("id='r'" if "iq-register" in features else "</stream:stream>")

    offered, answer = ask()
    assert not offered and "not-authorized" in answer
    assert node.api("POST", "/system/properties", json={"key": "register.inband", "value": "true"}).status_code == 201
    try:
        offered, _ = ask()
        assert offered
        assert eventually(lambda: node.api("GET", "/users/new").status_code == 200, "the account")
    finally:
        node.api("DELETE", "/system/properties/register.inband")
        node.api("DELETE", "/users/new")


def test_only_an_iq_set_registers_and_a_password_change_normalises_the_username(node):
    query = "<query xmlns='jabber:iq:register'><username>{}</username><password>{}</password></query>"
    for key in ("register.inband", "register.password"):
        assert node.api("POST", "/system/properties", json={"key": key, "value": "true"}).status_code == 201
    try:
        for kind, end in (("type='result'", "</stream:stream>"), ("", "<bad-request")):
            client = Raw(node).start_tls()
            client.send(HEADER).until("</stream:features>")
            client.send(f"<iq {kind} id='r'>{query.format('uninvited', 'secret')}</iq>").until(end)
            assert node.api("GET", "/users/uninvited").status_code == 404
        create_user(node, "dora")
        client = Raw(node).start_tls().login("dora")
        client.send(f"<iq type='set' id='p'>{query.format('Dora', 'another secret')}</iq>")
        assert client.expect("iq", id="p").get("type") == "result"
    finally:
        for key in ("register.inband", "register.password"):
            node.api("DELETE", f"/system/properties/{key}")
        node.api("DELETE", "/users/dora")


def test_the_sessions_of_a_dead_node_end_everywhere():
    async def run(nodes):
        clients = [Client(user) for user in ("ann", "bob")]
        lost = await clients[0].login(nodes[2])
        kept = await clients[1].login(nodes[0])
        nodes.pop().kill()
        for node in nodes:
            await asyncio.to_thread(eventually, lambda: lost not in node.sessions(), "the end of the session")
            assert kept in node.sessions()
        await clients[1].disconnect()

    nodes = start_cluster()
    try:
        for name in ("ann", "bob"):
            create_user(nodes[0], name)
        asyncio.run(run(nodes))
    finally:
        for node in nodes:
            node.kill()
