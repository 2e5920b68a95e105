"""A wrong LDAP setting destroys nothing, and the check and the sync say what to change."""

import base64
import pathlib
import re
import subprocess

import pytest

from directory import identity
from directory.groups import group, groups, log_in, sync
from directory.identity import USERS, dn, salted, user
from harness import health
from harness.directory import PHOTO, VCARD, change, company, gets_in, renew, use, worker
from harness.node import Node
from harness.servers.slapd import ACTIVE, OPEN, entry
from harness.xmpp.device import BIND, FAST, MECHANISM, Device
from harness.xmpp.pubsub import DATA, PICTURES, PUBSUB
from harness.xmpp.stanzas import ask
from harness.xmpp.stanzas import change as set_iq

pytestmark = pytest.mark.needs("slapd")


slapd, node = identity.slapd, identity.node

GET_VCARD = "<vCard xmlns='vcard-temp'/>"


def check(node):
    return node.api("POST", "/directory/check", own=True).json()["steps"]


def usernames(node):
    return {one["username"] for one in node.api("GET", "/users").json()["users"]} - {"admin"}


def profile(client, to=""):
    """The full name and the photo in a vCard."""
    vcard = ask(client, GET_VCARD, to)
    photos = [base64.b64decode(one.text) for one in vcard.all("BINVAL") if one.text]
    return [one.text for one in vcard.all("FN")] + photos


def write_vcard(client, name, picture):
    photo = f"<PHOTO><TYPE>image/gif</TYPE><BINVAL>{base64.b64encode(picture).decode()}</BINVAL></PHOTO>"
    set_iq(client, f"<vCard xmlns='vcard-temp'><FN>{name}</FN>{photo}</vCard>")


def test_deleting_the_mapping_restores_own_vcards(slapd, node):
    slapd.modify(OPEN, "\n".join(change(dn(name), jpegPhoto=PHOTO) for name in ("ann", "cid")))
    ann, bob, cid = (log_in(node, name) for name in ("ann", "bob", "cid"))
    write_vcard(ann, "Annie", PICTURES[0])
    write_vcard(bob, "Bobby", PICTURES[0])
    use(node, {"ldap.vcard-mapping": VCARD})
    renew(node)
    assert [profile(one) for one in (ann, bob, cid)] == [["ann", PHOTO], ["bob", PICTURES[0]], ["cid", PHOTO]]
    write_vcard(bob, "bob", PICTURES[1])
    sync(slapd, node, change(dn("ann"), uid="anna", mail="anna@mail.example", jpegPhoto=PHOTO + b"new"))
    exported = node.api("GET", "/users/anna/export", own=True, accept="*/*").text
    assert "Annie" in exported and base64.b64encode(PICTURES[0]).decode() in exported

    assert node.api("DELETE", "/system/properties/ldap.vcard-mapping").status_code == 200
    renew(node)
    assert [profile(bob, "anna@example.org"), profile(bob), profile(cid)] == [["Annie", PICTURES[0]], ["Bobby", PICTURES[1]], []]
    assert "own-vcard" not in node.api("GET", "/users/anna/export", own=True, accept="*/*").text
    write_vcard(cid, "Sid", PICTURES[1])


def test_a_restored_avatar_is_as_private_as_before(slapd, node):
    ann, bob = log_in(node, "ann"), log_in(node, "bob")
    write_vcard(ann, "Annie", PICTURES[0])
    form = "<x xmlns='jabber:x:data' type='submit'><field var='pubsub#access_model'><value>presence</value></field></x>"
    set_iq(ann, f"<pubsub xmlns='{PUBSUB}#owner'><configure node='{DATA}'>{form}</configure></pubsub>")
    use(node, {"ldap.vcard-mapping": VCARD})
    sync(slapd, node, change(dn("ann"), jpegPhoto=PHOTO))
    assert profile(bob, "ann@example.org") == ["ann", PHOTO]
    use(node, {"ldap.vcard-mapping": "<vCard xmlns='vcard-temp'><FN>{cn}</FN></vCard>"})
    renew(node)
    assert (profile(ann), profile(bob, "ann@example.org")) == (["ann", PICTURES[0]], ["ann"])


@pytest.mark.parametrize("kind", ["with ids", "without ids"])
def test_a_wrong_username_field_creates_no_accounts(slapd, kind):
    node = Node(f'[directory]\nca = "{slapd.certificate}"').serving()
    try:
        slapd.modify(OPEN, "\n".join(change(dn(name), displayName=f"{name} smith") for name in USERS))
        use(node, {"ldap.idField": "entryUUID" if kind == "with ids" else ""} | dict(reversed(slapd.settings(OPEN).items())))
        renew(node)
        use(node, {"ldap.usernameField": "displayName"})
        done = sync(slapd, node, group("Sales", "ann"))
        assert len(done["held"]) == 1 and "5 of 5 users have a new username: check ldap.usernameField" in done["held"][0], done
        assert usernames(node) == set(USERS) and groups(node) == {"Sales": ["ann"]}, "groups are still synced"
        assert "is a space in their usernames" in check(node)[-2]["says"]
        use(node, {"ldap.usernameField": "uid"})
        assert renew(node)["held"] == [] and usernames(node) == set(USERS) and gets_in(node, "ann")
        use(node, {"ldap.usernameField": "displayName"})
        assert renew(node, confirm="true")["held"] == [] and "ann\\20smith" in usernames(node)
    finally:
        node.kill()


def test_without_ids_a_new_username_is_a_new_account_and_a_second_one_is_not(slapd, node):
    use(node, {"ldap.idField": ""})
    renew(node)
    aliases = entry(dn("ann")) + "changetype: modify\nreplace: uid\nuid: a.berg\nuid: ann\n-\n"
    assert sync(slapd, node, aliases, change(dn("bob"), uid="rob"))["held"] == []
    assert usernames(node) == {*USERS, "rob"}
    assert gets_in(node, "ann") and gets_in(node, "rob", "pass of bob") and not gets_in(node, "bob")


def test_a_token_is_extended_only_if_the_directory_shows_password_changes(slapd, node):
    def expiry(client):
        return re.search("<token [^>]*expiry='([^']*)'", client.answer)[1]

    sync(slapd, node, change(dn("bob"), userPassword=salted("pass of bob")))
    ann, bob = Device("ann"), Device("bob")
    first = {one: expiry(one.by_password(node, f"pass of {one.user}")) for one in (ann, bob)}
    use(node, {"sasl.token-days": "90"})
    assert ["<token" in one.by_token(node).answer for one in (ann, bob)] == [False, True]
    wants = f"<request-token xmlns='{FAST}' mechanism='{MECHANISM}'/>{BIND}"
    assert expiry(ann.by_token(node, wants)) == first[ann] and expiry(bob.by_token(node, wants)) > first[bob]
    assert expiry(ann.by_password(node, "pass of ann")) > first[ann]


def test_referrals_are_reported(slapd, node):
    url = "ldap://sales.example/dc=sales,dc=example"
    done = sync(slapd, node, entry(f"ou=Sales,{OPEN}", objectClass=["referral", "extensibleObject"], ou="Sales", ref=url))
    assert done["people"] == 5 and url in done["warnings"][0], done
    assert url in check(node)[-2]["says"]


def test_computers_and_hidden_account_control_are_reported(slapd, node):
    hidden = entry(f"cn=hidden,{ACTIVE}", objectClass="user", sAMAccountName="hidden", cn="hidden", sn="X")
    slapd.modify(ACTIVE, "\n".join([company(ACTIVE), worker("pia"), worker("pc01$", userAccountControl=4128), hidden]))
    use(node, slapd.settings(ACTIVE, usernameField="sAMAccountName"))
    for said in (" ".join(renew(node)["warnings"]), check(node)[-2]["says"]):
        assert "1 entries have no userAccountControl" in said
        assert "1 entries are computer accounts: set ldap.searchFilter to (&(objectCategory=person)(objectClass=user))" in said


def test_the_check_reads_up_to_the_size_limit(slapd, node):
    config = pathlib.Path(slapd.folder.name, "slapd.conf")
    slapd.halt()
    config.write_text("sizelimit 1100\n" + config.read_text().replace("maxsize", "dbnosync\nmaxsize"))
    slapd.start()
    # The limit does not apply to the root DN.
    assert node.api("DELETE", "/system/properties/ldap.adminDN").status_code == 200
    slapd.modify(OPEN, "\n".join(user(f"user{number}") for number in range(1100)))
    last = check(node)[-1]
    assert (last["step"], last["good"]) == ("people", False) and "raise its limits" in last["says"], last


@pytest.mark.parametrize(
    ("extensions", "advice"),
    [
        ([], "The common name (CN) is ignored"),
        (["subjectAltName=DNS:localhost", "basicConstraints=CA:TRUE"], "is a CA certificate"),
    ],
    ids=["name only in CN", "CA certificate"],
)
def test_the_check_explains_an_unusable_certificate(slapd, extensions, advice):
    folder = pathlib.Path(slapd.folder.name)
    added = [word for one in ["extendedKeyUsage=serverAuth", *extensions] for word in ("-addext", one)]
    command = ["openssl", "req", "-x509", "-key", "key.pem", "-subj", "/CN=localhost", "-config", "openssl.conf", "-out", "cert.pem"]
    slapd.halt()
    subprocess.run([*command, *added], cwd=folder, check=True, capture_output=True)
    slapd.start()
    node = Node(f'[directory]\nca = "{slapd.certificate}"').serving()
    try:
        use(node, slapd.settings(OPEN))
        last = check(node)[-1]
        assert (last["step"], last["good"]) == ("certificate", False) and advice in last["says"], last
    finally:
        node.kill()


def test_plain_ldap_needs_its_setting_and_raises_a_standing_warning(slapd, node):
    # The resolver takes this name for 127.0.0.1, and the node for that of another host.
    use(node, {"ldap.host": "127.1", "ldap.port": str(slapd.port), "ldap.sslEnabled": "false", "ldap.startTlsEnabled": "false"})
    assert "ldap.allowPlaintext" in str(check(node)) and not gets_in(node, "ann")
    assert node.api("DELETE", "/system/properties/ldap.sslEnabled").ok
    use(node, {"ldap.allowPlaintext": "true"})
    assert gets_in(node, "ann")
    health.expect(node, "ldap_tls", "warning", "127.1 without TLS")
    use(node, {"ldap.host": "127.0.0.1"})
    health.expect(node, "ldap_tls", None)
