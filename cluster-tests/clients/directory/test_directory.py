"""People of a company's directory: they log in at any node, and come and go with it."""

import asyncio
import base64
import hashlib
import json

import pytest

from harness.cluster import start_cluster
from harness.directory import PHOTO, VCARD, change, company, dn_of, gets_in, person, renew, use, worker
from harness.node import jid
from harness.rest import create_user
from harness.servers import slapd as directory
from harness.servers.slapd import ACTIVE, OPEN, entry
from harness.xmpp.client import HEADER, Raw
from harness.xmpp.pubsub import DATA, METADATA, PICTURES, PubSubClient, refused

pytestmark = pytest.mark.needs("slapd")


# User names, and what they are in a JID (XEP-0106).
ODD = {"müller": "müller", "o'neil, jr": "o\\27neil,\\20jr", "a*b(c)\\d": "a*b(c)\\d", 'q"': "q\\22"}


@pytest.fixture(scope="module")
def slapd():
    server = directory.start()
    people = [person(uid) for uid in ODD] + [person("mira", mail="mira@mail.example", jpegPhoto=PHOTO)]
    crew = entry(f"cn=Crew,{OPEN}", objectClass="groupOfNames", cn="Crew", member=f"CN=mira \\3cX\\3E, {OPEN}")
    server.modify(OPEN, "\n".join([company(OPEN), *people, crew]))
    yield server
    server.stop()


@pytest.fixture(scope="module")
def nodes(slapd):
    nodes = start_cluster(config=f'[directory]\nca = "{slapd.certificate}"')
    create_user(nodes[0], "bot")
    yield nodes
    for node in nodes:
        node.kill()


def offered(node, name=""):
    header = HEADER.replace("<stream:stream ", f"<stream:stream from='{name}@example.org' ") if name else HEADER
    features = Raw(node, "tls").send(header).until("</stream:features>")
    return "PLAIN" in features, "SCRAM" in features


def test_people_log_in_at_any_node(slapd, nodes):
    use(nodes[0], slapd.settings(OPEN, **{"vcard-mapping": VCARD, "pagedResultsSize": "2"}))
    done = renew(nodes[0])
    assert (done["people"], done["groups"], done["held"]) == (5, 1, []), done
    for node in nodes:
        assert gets_in(node, "mira") and not gets_in(node, "mira", "wrong") and not gets_in(node, "mira", "")
        assert gets_in(node, "bot", "secret"), "local accounts stay"
    for uid, user in ODD.items():
        assert gets_in(nodes[1], user, f"pass of {uid}"), uid
    assert not gets_in(nodes[1], "*", "pass of mira") and not gets_in(nodes[1], "m*", "pass of mira")
    assert (offered(nodes[2], "mira"), offered(nodes[2]), offered(nodes[2], "bot")) == ((True, False), (True, False), (True, True))
    mira = nodes[2].api("GET", "/users/mira").json()
    assert (mira["name"], mira["email"]) == ("mira <X>", "mira@mail.example")
    assert nodes[1].api("GET", "/groups/Crew").json()["members"] == ["mira@example.org"]
    vcard = nodes[1].api("GET", "/users/mira/vcard", accept="application/xml").text
    assert "<FN>mira &lt;X&gt;</FN>" in vcard and "iVBORw0K" in vcard
    entries = len(nodes[0].api("GET", "/logs/security").json()["logs"])
    again = renew(nodes[1])
    assert (again["came"], again["changed"], again["changedGroups"]) == (0, 0, 0), again
    assert len(nodes[0].api("GET", "/logs/security").json()["logs"]) == entries, "nothing is written"


def test_a_new_colleague_need_not_wait(slapd, nodes):
    # The leader may find one of them by itself meanwhile, but not both.
    for name in ("nina", "nils"):
        slapd.modify(OPEN, person(name))
        assert not gets_in(nodes[2], name, "wrong")
        assert gets_in(nodes[2], name) and nodes[0].api("GET", f"/users/{name}").status_code == 200


def test_what_comes_from_there_is_changed_there(nodes):
    for method, path, body in [
        ("PUT", "/users/mira", {"password": "other"}),
        ("DELETE", "/users/mira", None),
        ("PUT", "/groups/Crew", {"name": "Crew", "description": "", "members": []}),
        ("DELETE", "/groups/Crew", None),
    ]:
        answer = nodes[0].api(method, path, json=body)
        assert answer.status_code == 409 and "change it there" in answer.json()["message"], answer.text
    mira = Raw(nodes[0], "tls")
    mira.plain("mira", "pass of mira")
    mira.bind()
    mira.send("<iq type='set' id='v'><vCard xmlns='vcard-temp'><FN>Me</FN></vCard></iq>")
    assert mira.expect("iq", id="v").error == "not-allowed"


def test_contacts_see_the_photo_of_the_directory_as_long_as_it_has_one(slapd, nodes):
    (own, theirs), dn = PICTURES, f"cn=pia \\<X\\>,{OPEN}"
    first, second = (hashlib.sha1(picture).hexdigest() for picture in PICTURES)
    slapd.modify(OPEN, person("pia"))
    renew(nodes[0])
    contact = {"jid": jid("pia"), "subscriptionType": 3}
    assert nodes[0].api("POST", "/users/bot/roster", json=contact).status_code == 201
    contact = {"jid": jid("bot"), "subscriptionType": 3}
    assert nodes[0].api("POST", "/users/pia/roster", json=contact).status_code == 201
    photo = f"<PHOTO><TYPE>image/gif</TYPE><BINVAL>{base64.b64encode(own).decode()}</BINVAL></PHOTO>"
    card = f"<vCard xmlns='vcard-temp'>{photo}<FN>{{}}</FN></vCard>"

    async def publish(pia):
        await pia.publish(DATA, first, f"<data xmlns='{DATA}'>{base64.b64encode(own).decode()}</data>")
        await pia.publish(METADATA, first, f"<metadata xmlns='{METADATA}'><info id='{first}' bytes='1' type='image/gif'/></metadata>")

    async def run():
        pia = await PubSubClient("pia", "phone", password="pass of pia").arrive(nodes[1])
        bot = await PubSubClient("bot", "phone", METADATA).arrive(nodes[2])
        await publish(pia)
        assert await bot.told(METADATA) == ("items", [("item", first)]), "she has no photo there"
        slapd.modify(OPEN, change(dn, jpegPhoto=theirs))
        renew(nodes[0])
        assert await bot.told(METADATA) == ("items", [("item", second)])
        await bot.shown(jid("pia"), second)
        delete = pia.change(f"<delete node='{METADATA}'/>", owner="#owner")
        for attempt in (publish(pia), delete, pia.ask(card.format("pia &lt;X&gt;"), "set")):
            assert await refused(attempt) == "not-allowed"
        for path in ("/users/pia/avatar", f"/pubsub/pia/{METADATA}", f"/pubsub/pia/{DATA}/{second}"):
            answer = nodes[0].api("DELETE", path, own=True)
            assert answer.status_code == 409 and "change it there" in answer.json()["message"], answer.text
        slapd.modify(OPEN, entry(dn) + "changetype: modify\ndelete: jpegPhoto\n-\n")
        renew(nodes[0])
        assert await bot.told(METADATA) == ("items", [("item", first)]), "her own picture is back"
        assert nodes[0].api("DELETE", "/users/pia/avatar", own=True).status_code == 200
        assert await bot.told(METADATA) == ("items", [("item", "none")])
        assert await refused(pia.ask(card.format("Me"), "set")) == "not-allowed", "her name is still theirs"
        await pia.ask(card.format("pia &lt;X&gt;"), "set")
        assert await bot.told(METADATA) == ("items", [("item", first)])
        assert nodes[0].api("DELETE", "/users/pia/avatar", own=True).status_code == 200
        assert await bot.told(METADATA) == ("items", [("item", "none")])
        await pia.disconnect()
        await bot.disconnect()

    asyncio.run(run())


def test_sessions_go_on_while_the_directory_is_down(slapd, nodes):
    mira = Raw(nodes[1], "tls")
    mira.plain("mira", "pass of mira")
    mira.bind("before")
    slapd.halt()
    assert gets_in(nodes[0], "mira") and not gets_in(nodes[2], "mira", "wrong")
    assert "temporary-auth-failure" in Raw(nodes[2], "tls").plain("nobody", "x")
    assert "mira@example.org/before" in nodes[0].sessions()
    assert nodes[0].api("POST", "/directory/renewal", own=True).status_code == 503
    slapd.start()
    slapd.modify(OPEN, person("olaf"))
    renew(nodes[0])
    assert gets_in(nodes[0], "olaf"), "the directory is asked again"


def test_people_come_and_go_with_active_directory(slapd, nodes):
    workers = [worker("ann"), worker("bob"), worker("cid", userAccountControl=514), worker("service")]
    inner = entry(f"cn=Inner,{ACTIVE}", objectClass="group", cn="Inner", member=[dn_of("bob"), f"cn=Outer,{ACTIVE}"])
    outer = entry(f"cn=Outer,{ACTIVE}", objectClass="group", cn="Outer", member=[dn_of("ann"), dn_of("cid"), f"cn=Inner,{ACTIVE}"])
    slapd.modify(ACTIVE, "\n".join([company(ACTIVE), *workers, outer, inner]))
    members = f"(|(memberOf=cn=Inner,{ACTIVE})(memberOf=cn=Outer,{ACTIVE}))"
    own = {"usernameField": "sAMAccountName", "searchFilter": members, "groupSearchFilter": "(objectClass=group)", "flattenNestedGroups": "true"}
    use(nodes[0], slapd.settings(ACTIVE, **own))
    held = renew(nodes[0])
    assert held["people"] == 3 and "9 of 9 users are missing" in held["held"][0], held
    assert nodes[1].api("GET", "/users/mira").status_code == 200 and not gets_in(nodes[1], "service")
    done = renew(nodes[2], confirm="true")
    assert (done["left"], done["held"]) == (9, []), done
    assert nodes[0].api("GET", "/groups/Inner").json()["members"] == [f"{name}@example.org" for name in ("ann", "bob", "cid")]
    assert gets_in(nodes[1], "ann") and not gets_in(nodes[1], "cid") and not gets_in(nodes[1], "mira")
    ann, bob = (Raw(nodes[2], "tls") for _ in range(2))
    for client, name in ((ann, "ann"), (bob, "bob")):
        client.plain(name, f"pass of {name}")
        client.bind()
    slapd.modify(ACTIVE, change(dn_of("ann"), userPassword="new", pwdLastSet=2) + "\n" + change(dn_of("bob"), userAccountControl=514))
    renew(nodes[1])
    assert "not-authorized" in ann.rest() and "not-authorized" in bob.rest()
    assert gets_in(nodes[2], "ann", "new") and not gets_in(nodes[2], "ann")
    assert nodes[0].api("DELETE", "/users/mira").status_code == 200, "she has left the directory"


def test_an_import_takes_people_over_before_what_belongs_to_them(slapd, nodes):
    slapd.modify(ACTIVE, worker("uma"))
    use(nodes[0], {"ldap.searchFilter": "(objectClass=user)"})
    lines = [
        {"begin": {"source": "test", "domain": "example.org", "messages": 0, "about": []}},
        {"directory": {"settings": [{"key": "ldap.nameField", "value": "{sAMAccountName} {sn}", "replaces": False}]}},
        {"roster": {"username": "uma", "contacts": [], "requests": []}},
        {"end": {"about": []}},
    ]
    answer = nodes[0].api("POST", f"/import?id={'0' * 64}", own=True, data="\n".join(map(json.dumps, lines)))
    assert answer.status_code == 200 and answer.json()["kinds"]["rosters"]["new"] == 1, answer.text
    assert nodes[1].api("GET", "/users/uma").json()["name"] == "uma M"


def test_the_check_says_what_to_change(slapd, nodes):
    def steps(**login):
        answer = nodes[0].api("POST", "/directory/check", own=True, json=login or None)
        return answer.json()["steps"]

    def check(**login):
        last = steps(**login)[-1]
        return last["good"], f"{last['step']}: {last['says']}"

    good, says = check(username="ann", password="new")
    assert good and "ann can log in" in says, says
    # As many copy them from Openfire's configuration file.
    use(nodes[0], {"ldap.host": "ldap://localhost", "ldap.searchFilter": "<![CDATA[(&amp;(sAMAccountName={0})(objectClass=user))]]>"})
    misspelt = nodes[0].api("POST", "/system/properties", json={"key": "ldap.basedn", "value": "x"})
    assert misspelt.status_code == 400 and "ldap.baseDN" in misspelt.text
    use(nodes[0], {"ldap.posixMode": "true"})
    says = {step["step"]: step["says"] for step in steps()}
    assert "ldap.posixMode to false" in says["groups"], says
    assert nodes[0].api("DELETE", "/system/properties/ldap.posixMode").status_code == 200
    for key, value, part in [
        ("ldap.host", "127.0.0.1", "certificate: 127.0.0.1"),
        ("ldap.adminPassword", "wrong", "ldap.adminPassword"),
        ("ldap.baseDN", "dc=nobody", "check ldap.baseDN"),
        ("ldap.sslEnabled", "true", "TLS mode probably does not match the port"),
        ("ldap.usernameField", "uid", "sAMAccountName"),
        ("ldap.port", str(slapd.tls_port), "port 636"),
    ]:
        stored = slapd.settings(ACTIVE).get(key, {"ldap.usernameField": "sAMAccountName"}.get(key))
        use(nodes[0], {key: value})
        good, says = check()
        assert not good and part in says, (key, says)
        use(nodes[0], {key: stored})
