"""LDAP entries of a sample company, and the calls that connect a node to its directory."""

from harness.node import Node
from harness.servers.slapd import ACTIVE, OPEN, entry
from harness.xmpp.client import Raw

PHOTO = b"\x89PNG\r\n\x1a\n" + bytes(range(256))
VCARD = "<vCard xmlns='vcard-temp'><FN>{cn}</FN><PHOTO><TYPE>image/png</TYPE><BINVAL>{jpegPhoto}</BINVAL></PHOTO></vCard>"


def person(uid: str, **more: object) -> str:
    name = uid.replace("\\", "\\\\").replace(",", "\\,").replace('"', '\\"')
    own = {"objectClass": "inetOrgPerson", "uid": uid, "cn": f"{uid} <X>", "sn": "X", "userPassword": f"pass of {uid}"}
    return entry(f"cn={name} <X>,{OPEN}".replace("<", "\\<").replace(">", "\\>"), **(own | more))


def company(suffix: str) -> str:
    name = suffix.split(",")[0].removeprefix("dc=")
    return entry(suffix, objectClass=["organization", "dcObject"], o=name, dc=name)


def worker(name: str, **more: object) -> str:
    own = {"objectClass": "user", "sAMAccountName": name, "cn": f"Müller, {name}", "sn": "M", "userPassword": f"pass of {name}"}
    return entry(dn_of(name), **(own | {"userAccountControl": 512, "pwdLastSet": 1} | more))


def dn_of(name: str) -> str:
    return f"cn=Müller\\, {name},{ACTIVE}"


def change(dn: str, **attributes: object) -> str:
    lines = entry(dn, **attributes).split("\n")
    changes = [f"replace: {name}\n{line}\n-" for name, line in zip(attributes, lines[1:])]
    return "\n".join([lines[0], "changetype: modify", *changes, ""])


def use(node: Node, settings: dict[str, str]) -> None:
    for key, value in settings.items():
        assert node.api("POST", "/system/properties", json={"key": key, "value": value}).status_code == 201, key


def renew(node: Node, **query: object) -> dict:
    answer = node.api("POST", "/directory/renewal", own=True, params=query)
    assert answer.status_code == 200, answer.text
    return answer.json()


def gets_in(node: Node, user: str, password: str | None = None) -> bool:
    return "<success" in Raw(node, "tls").plain(user, password if password is not None else f"pass of {user}")
