"""LDAP groups, and their counterparts on a node."""

from directory.identity import dn
from harness.directory import renew
from harness.servers.slapd import OPEN, entry
from harness.xmpp.client import Raw

ADMIN_GROUP = "provider.group.groupBasedAdminProvider.groupName"


def group(cn, *members, **more):
    return entry(dn(cn), objectClass="groupOfNames", cn=cn, member=[dn(member) for member in members], **more)


def sync(slapd, node, *changes, **query):
    slapd.modify(OPEN, "\n".join(changes))
    return renew(node, **query)


def groups(node):
    """The usernames in each group."""
    names = [one["name"] for one in node.api("GET", "/groups").json()["groups"]]
    return {name: [jid.split("@")[0] for jid in node.api("GET", f"/groups/{name}").json()["members"]] for name in names}


def log_in(node, user):
    client = Raw(node, "tls")
    client.plain(user, f"pass of {user}")
    client.bind()
    return client
