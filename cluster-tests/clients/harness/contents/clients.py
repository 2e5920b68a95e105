"""What people do with their clients: they keep things with their account, and talk."""

from harness.contents import AWAY, VCARD
from harness.xmpp.client import HEADER, Raw
from harness.xmpp.stanzas import ask, change, finish


def use_account(run):
    """What people keep with their account, and what they do to it."""
    ann = run.log_in("ann")
    for text in ("first", "grün"):
        change(ann, f"<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'><conference jid='{run.room('tea')}' name='{text}'/></storage></query>")
    change(ann, "<query xmlns='jabber:iq:private'><notes xmlns='example:notes'>milk</notes></query>")
    blocked = "".join(f"<item jid='{jid}'/>" for jid in (run.jid("eve"), "spam.example", f"{run.jid('gus')}/phone"))
    change(ann, f"<block xmlns='urn:xmpp:blocking'>{blocked}</block>")
    change(ann, "<unblock xmlns='urn:xmpp:blocking'><item jid='spam.example'/></unblock>")
    item = f"<item jid='{run.jid('bob')}' name='Bobby'><group>Work</group></item>"
    change(ann, f"<query xmlns='jabber:iq:roster'>{item}</query>")
    finish(ann)
    bob = run.log_in("bob")
    change(bob, "<block xmlns='urn:xmpp:blocking'><item jid='spam.example'/></block>")
    change(bob, "<unblock xmlns='urn:xmpp:blocking'/>")
    change(bob, VCARD.format("Bob himself"))
    finish(bob)
    for switch in ("password", "inband"):
        run.api("POST", "/system/properties", {"key": f"register.{switch}", "value": "true"})
    register = "<query xmlns='jabber:iq:register'><username>{}</username><password>{}</password></query>"
    ivy = run.log_in("ivy")
    change(ivy, register.format(run.name("ivy"), "other"))
    ivy.send("</stream:stream>").rest()
    stranger = Raw(next(run.nodes)).start_tls()
    stranger.send(HEADER).until("</stream:features>")
    stranger.send(f"<iq type='set' id='r'>{register.format(run.name('own'), 'secret')}</iq>")
    assert "type='error'" not in stranger.until("id='r'") + stranger.until(">")
    stranger.socket.close()
    for switch in ("password", "inband"):
        run.api("DELETE", f"/system/properties/register.{switch}")


def talk(run):
    """People become contacts, see each other and write, also to those who are away."""
    eve, cid, gil = run.log_in("eve"), run.log_in("cid"), run.log_in("gil")
    # From now on it is counted what he has not read.
    ask(gil.send("<presence/>"), "<ping xmlns='urn:xmpp:ping'/>")
    finish(gil)
    for client in (eve, cid):
        ask(client, "<query xmlns='jabber:iq:roster'/>")
        client.send("<presence><show>dnd</show><status>Reading</status><priority>3</priority></presence>")
        change(client, "<enable xmlns='urn:xmpp:carbons:2'/>")
    eve.send(f"<presence to='{run.jid('cid')}' type='subscribe'><status>It is me</status></presence>")
    cid.until("type='subscribe'")
    cid.send(f"<presence to='{run.jid('eve')}' type='subscribed'/>")
    eve.until("type='subscribed'")
    cid.send(f"<presence to='{run.jid('eve')}' type='subscribe'/>")
    eve.until("type='subscribe'")
    # Nobody answers these.
    for user in ("gil", "jörg"):
        eve.send(f"<presence to='{run.jid(user)}' type='subscribe'><status>Remember me?</status></presence>")
    second = run.log_in("cid", "phone")
    second.send("<presence><priority>-1</priority></presence>")
    change(second, "<enable xmlns='urn:xmpp:carbons:2'/>")
    for number in range(6):
        sender, to, receiver = ((eve, "cid", cid), (cid, "eve", eve))[number % 2]
        sender.send(f"<message to='{run.jid(to)}' type='chat' id='m{number}'><body>line {number} – ☕</body><active xmlns='http://jabber.org/protocol/chatstates'/></message>")
        receiver.until(f"line {number} – ☕</body>")
    ask(eve.send("<presence type='unavailable'/>"), "<ping xmlns='urn:xmpp:ping'/>")
    for user in (*AWAY, "hal"):
        eve.send(f"<message to='{run.jid(user)}' type='chat'><body>for {user} later</body><request xmlns='urn:xmpp:receipts'/></message>")
        cid.send(f"<message to='{run.jid(user)}'><body>not kept</body><no-permanent-store xmlns='urn:xmpp:hints'/><no-store xmlns='urn:xmpp:hints'/></message>")
    for client in (eve, cid, second):
        finish(client)
    # Everything of an account goes with it or moves with its name.
    run.api("PUT", f"/users/{run.name('gus')}", {"username": run.name("gustav"), "name": "Gustav"})
    run.api("DELETE", f"/users/{run.name('hal')}")
