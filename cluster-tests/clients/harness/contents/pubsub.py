"""Publish-subscribe (XEP-0060) and personal eventing (XEP-0163). Stored since format 2."""

from harness.node import DOMAIN
from harness.xmpp.stanzas import change, finish

PUBSUB = "http://jabber.org/protocol/pubsub"
SERVICE = f"pubsub.{DOMAIN}"
NOTES = "urn:example:notes"


def request(payload, namespace=PUBSUB):
    return f"<pubsub xmlns='{namespace}'>{payload}</pubsub>"


def owner_request(payload):
    return request(payload, f"{PUBSUB}#owner")


def publication(node, item):
    return request(f"<publish node='{node}'><item id='{item}'><note xmlns='{NOTES}'>{item} is grün</note></item></publish>")


def publish(run):
    """Creates, configures, fills and deletes nodes, with affiliations and subscriptions."""
    news, removed = f"news{run.mark}", f"removed{run.mark}"
    ann, bob = run.log_in("ann"), run.log_in("bob")
    max_items = "<x xmlns='jabber:x:data' type='submit'><field var='pubsub#max_items'><value>3</value></field></x>"
    for node in (news, removed):
        change(ann, request(f"<create node='{node}'/><configure>{max_items}</configure>"), SERVICE)
    for affiliations in ({"bob": "publisher", "cid": "member", "dee": "owner", "eve": "outcast"}, {"cid": "none"}):
        listed = "".join(f"<affiliation jid='{run.jid(user)}' affiliation='{name}'/>" for user, name in affiliations.items())
        change(ann, owner_request(f"<affiliations node='{news}'>{listed}</affiliations>"), SERVICE)
    for number in range(5):
        change(bob, publication(news, f"n{number}"), SERVICE)
    change(bob, request(f"<retract node='{news}'><item id='n3'/></retract>"), SERVICE)
    change(bob, request(f"<subscribe node='{news}' jid='{run.jid('bob')}/desk'/>"), SERVICE)
    change(ann, publication(removed, "first"), SERVICE)
    change(ann, owner_request(f"<purge node='{removed}'/>"), SERVICE)
    change(ann, owner_request(f"<delete node='{removed}'/>"), SERVICE)
    change(bob, publication(NOTES, "personal"))
    for client in (ann, bob):
        finish(client)


def questions(run):
    """Yields the name and the arguments of each request that reads what `publish` has stored."""
    news = f"news{run.mark}"
    yield "news", (request(f"<items node='{news}'/>"), SERVICE)
    yield "removed node", (request(f"<items node='removed{run.mark}'/>"), SERVICE)
    yield "affiliations of news", (owner_request(f"<affiliations node='{news}'/>"), SERVICE)
    yield "subscribers of news", (owner_request(f"<subscriptions node='{news}'/>"), SERVICE)
    yield "personal notes", (request(f"<items node='{NOTES}'/>"), run.jid("bob"))
