"""A tour of the commands that manage accounts, chats and integrations. Write a literal number as `--option=N`, or it may pass for an id."""

import base64
import json

from harness.node import DOMAIN, jid
from harness.servers.webhooks import allowing
from harness.xmpp.client import HEADER
from harness.xmpp.device import FAST, MECHANISM, SASL2
from tools.callers.recorder import Recorder
from tools.callers.shell import Shell

TEA = f"tea@conference.{DOMAIN}"


def record(recorder: Recorder) -> None:
    hearth = Shell(recorder)
    hearth.prepare(start=1, config=allowing(recorder.player.receiver))
    for part in (users, groups, rosters, rooms, messages, occupants, pubsub, files, devices, bookmarks, rules, settings):
        part(hearth)
    for part in (keys, webhooks, jobs, components, federation, contexts, synonyms, personal_data):
        part(hearth)


def users(hearth: Shell) -> None:
    hearth.json("user create ann --name 'Ann Lee' --email ann@mail.example --property shift=night --password-file -", stdin="secret\n")
    hearth.plain("user create bob --password-file -", stdin="secret\n")
    hearth.plain("user create --file -", stdin='{"username": "cid", "password": "secret"}')
    hearth.plain("user create --file -", stdin="<user><username>dan</username><password>secret</password></user>")
    hearth.both("user edit ann --property floor=2")
    hearth.json("user rename dan dana")
    hearth.json("user password dana --password-file -", stdin="other\n")
    hearth.both("user lock cid dana")
    hearth.both("user list")
    hearth.plain("user list --search ann --property-key shift --property-value night --sort name --limit=5 --quiet")
    hearth.both("user show ann")
    hearth.plain("user show ann --json=username,properties")
    hearth.both("user unlock cid dana")
    hearth.both("user delete dana --dry-run")
    hearth.json("user delete dana --confirm dana")

    hearth.json("user import - --dry-run", stdin="username;name;password\neve;Eve;secret-1\n")
    hearth.json("user import - --yes --passwords passwords.csv", stdin="username;name;groups\neve;Eve;Night\n")
    hearth.plain("user import - --yes", stdin="username,password\nfay,secret-2\n")

    hearth.both("user grant bob --scope users:read,rooms:write --expires 90d --address 127.0.0.0/8")
    hearth.both("user grant cid --administrator")
    hearth.both("user permissions")
    hearth.json("user revoke bob cid")


def groups(hearth: Shell) -> None:
    hearth.json("group create Crew --description 'All hands' --admin ann --member bob")
    hearth.plain("group create --file -", stdin='{"name": "Desk"}')
    hearth.both("group edit Desk --shared --display-name 'Help Desk' --shared-with-group Crew")
    hearth.both("group add Desk ann cid")
    hearth.both("group list")
    hearth.both("group show Desk")
    hearth.json("group remove Desk cid")
    hearth.both("user join cid Desk Crew")
    hearth.both("user groups cid")
    hearth.json("user leave cid Desk")
    hearth.json("group delete Desk --yes")


def rosters(hearth: Shell) -> None:
    hearth.json(f"roster add ann {jid('bob')} --nickname Bob --subscription both --group Friends")
    hearth.both(f"roster edit ann {jid('bob')} --nickname Robert")
    hearth.both("roster list ann")
    hearth.json(f"roster remove ann {jid('bob')} --yes")

    hearth.both("vcard set ann --file -", stdin="<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>")
    hearth.both("vcard show ann")
    hearth.json("user remove-avatar ann --yes")
    hearth.json("vcard delete ann --yes")


def rooms(hearth: Shell) -> None:
    hearth.json("service create games --description Play")
    hearth.both("service list")
    hearth.json(f"room create tea --natural-name Tea --owner {jid('bob')} --member-group Crew --log-enabled")
    hearth.plain("room create --service games --file -", stdin='{"roomName": "chess", "persistent": true}')
    hearth.json("room create-many --file -", stdin='{"chatRooms": [{"roomName": "coffee"}]}')
    hearth.both("room edit tea --subject Leaves --max-users=50")
    hearth.both("room list --type all")
    hearth.both("user explain bob --room tea --to ann")
    hearth.both("room show tea --expand-groups")

    hearth.both(f"room affiliation set tea outcasts {jid('eve')}")
    hearth.both(f"room affiliation add tea admins {jid('cid')}")
    hearth.both("room affiliation list tea admins")
    hearth.json(f"room affiliation remove tea admins {jid('cid')}")
    hearth.both("room invite tea cid --reason 'Tea is served'")
    hearth.json("room delete coffee --confirm coffee")


def messages(hearth: Shell) -> None:
    start = hearth.get("/messages")["next"]
    hello = hearth.json("message send --from bob --to ann --thread lunch --metadata '{\"order\": 7}' Hello")["id"]
    reply = hearth.json(f"message send --from ann --to bob --reply-to {hello} Soop")["id"]
    hearth.plain("message send --group Crew 'Lunch is ready'")
    hearth.both(f"message edit ann {reply} Soup")
    hearth.both(f"message show ann {reply}")
    hearth.both("message list ann --with bob --order newest --limit=10")
    hearth.both("message conversations ann")
    hearth.both(f"message unread {jid('ann')}")
    hearth.both(f"message mark-read ann bob --up-to {hello}")
    hearth.both(f"message watch --after {start}", stop_after="Hello")
    hearth.both("message search --participant ann --text hello")
    hearth.plain("message search --text hello --format csv --file found.csv")
    hearth.json(f"message retract ann {reply} --yes")
    hearth.both("message announce 'Maintenance at ten' --yes")


def occupants(hearth: Shell) -> None:
    hearth.log_in(1, "ann")
    hearth.send(1, f"<presence/><presence to='{TEA}/Ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>", "</subject>")
    welcome = hearth.json(f"message send --to {TEA} --nick Portal Welcome")["id"]
    hearth.both(f"room message edit tea {welcome} 'Welcome, all'")
    hearth.both(f"room message show tea {welcome}")
    for listing in ("message list", "history", "occupants", "participants"):
        hearth.both(f"room {listing} tea")
    hearth.json(f"room message delete tea {welcome} --reason Spam --yes")
    hearth.both("room message clear tea --yes")
    hearth.json("room occupant role tea Ann visitor --reason Quiet")
    hearth.json("room occupant kick tea Ann --reason Bye")

    for line in ("session list", "session show ann", "session count", "quota list", "quota top rooms", "quota usage ann"):
        hearth.both(line)


def pubsub(hearth: Shell) -> None:
    item = "<publish node='notes'><item id='first'><note xmlns='urn:example'/></item></publish>"
    hearth.send(1, f"<iq type='set' id='publish'><pubsub xmlns='http://jabber.org/protocol/pubsub'>{item}</pubsub></iq>", "id='publish'")
    for line in ("list ann", "items ann notes", "show ann notes first"):
        hearth.both(f"pubsub {line}")
    hearth.json("pubsub remove ann notes first --yes")
    hearth.json("pubsub delete ann notes --yes")


def files(hearth: Shell) -> None:
    hearth.prepare(file="menu.txt", text="Soup")
    url = hearth.json("file upload menu.txt --from bob")["url"]
    hearth.plain(f"message send --from bob --to ann --attach {url}")
    file = hearth.both("file list --user bob")["files"][0]["id"]
    hearth.json(f"file delete {file} --yes")


def devices(hearth: Shell) -> None:
    hearth.plain("component create push --secret-file -", stdin="push-secret\n")
    hearth.send(1, f"<iq type='set' id='push'><enable xmlns='urn:xmpp:push:0' jid='push.{DOMAIN}' node='token'/></iq>", "id='push'")
    registration = hearth.both("user push list ann")["registrations"][0]["id"]
    hearth.json(f"user push delete ann {registration}")

    # A login with SASL2 that requests a token registers a device.
    response = "<initial-response>{}</initial-response>".format(base64.b64encode(b"\0ann\0secret").decode())
    agent = "<user-agent id='00000000-0000-4000-8000-000000000001'><software>Tea</software><device>Phone</device></user-agent>"
    token = f"<request-token xmlns='{FAST}' mechanism='{MECHANISM}'/>"
    hearth.prepare(xmpp=2, connect="tls")
    hearth.send(2, HEADER.replace(" to=", f" from='{jid('ann')}' to=", 1), "</stream:features>")
    hearth.send(2, f"<authenticate xmlns='{SASL2}' mechanism='PLAIN'>{response}{agent}{token}</authenticate>", "</success>")
    device = hearth.both("user devices ann")["devices"][0]["id"]
    hearth.json(f"user revoke-device ann {device}")
    hearth.both("user revoke-devices ann")

    login = hearth.both("login-token create ann --name phone --seconds=600")["id"]
    hearth.both("login-token list ann")
    hearth.json(f"login-token revoke ann {login}")
    hearth.both("login-token revoke-all ann --yes")
    hearth.both("session close ann")


def bookmarks(hearth: Shell) -> None:
    hearth.both("bookmark set tea --name Tea --group Crew --user ann")
    hearth.both("bookmark edit tea --autojoin")
    hearth.both("bookmark list")
    hearth.both("bookmark show tea")
    hearth.json("bookmark delete tea --yes")


def rules(hearth: Shell) -> None:
    hearth.both("rule replace -", stdin='{"rules": [{"action": "deny", "from": "guests", "to": "anyone"}]}')
    rule = hearth.json("rule create deny user:ann group:Crew --description Quiet")["id"]
    hearth.both(f"rule edit {rule} --action allow")
    hearth.both("rule list")
    hearth.both("rule check ann bob")
    hearth.json(f"rule delete {rule} --yes")


def settings(hearth: Shell) -> None:
    hearth.both("property set lamp.color amber")
    hearth.plain("property set lamp.secret -", stdin="hidden\n")
    hearth.both("property list")
    hearth.both("property show lamp.color")
    hearth.json("property delete lamp.color --yes")

    hearth.prepare(file="chain.pem", text="${chain}")
    hearth.both("certificate set --force --cert chain.pem --key -", stdin="${private_key}")
    hearth.both("certificate show")
    hearth.json("certificate delete --yes")

    hearth.both("oidc check", status=7)
    hearth.both("oidc bindings")
    hearth.json("oidc unbind bob --yes")

    hearth.both("audit list --user admin --since 1h --limit=1000")
    hearth.both("audit follow", stop_after="Crew", meanwhile=["group", "add", "Crew", "bob"])
    hearth.both("audit verify")


def keys(hearth: Shell) -> None:
    hearth.json("key create portal --scope users:read,rooms:write --expires 90d --address 127.0.0.0/8 --requests=100 --seconds=1m")
    hearth.plain("key create bot --scope chat:write --expires never --account ann")
    hearth.both("key edit portal --scope users:read")
    key = hearth.both("key rotate portal --overlap=1h")["key"]
    hearth.both("key takeover portal")
    hearth.both("key list")
    hearth.both("key show portal")
    hearth.both("key self", environment={"HEARTH_URL": "${url}", "HEARTH_API_SECRET": str(key)})
    hearth.both("whoami")
    hearth.json("key delete portal --revoke-issued --yes")

    hearth.plain("api GET /users/ann")
    hearth.plain("api POST /hearth/v1/groups --file -", stdin='{"name": "Late"}')


def webhooks(hearth: Shell) -> None:
    webhook = hearth.json("webhook create ${receiver} --types groups --authorization-file -", stdin="Bearer token\n")["id"]
    hearth.both(f"webhook edit {webhook} --types groups,rooms")
    hearth.both(f"webhook rotate {webhook} --overlap=1m")
    hearth.both(f"webhook take-over {webhook}")
    hearth.both(f"webhook show {webhook}")
    hearth.plain("webhook create ${receiver} --messages --to ann --updates")
    hearth.both("webhook list")
    hearth.json(f"webhook delete {webhook} --yes")

    start = hearth.get("/changes")["next"]
    hearth.plain("group create Watched")
    hearth.both(f"watch --types groups --after {start}", stop_after="Watched")


def jobs(hearth: Shell) -> None:
    lines = [{"method": "POST", "path": "groups", "body": {"name": "Day"}}, {"method": "DELETE", "path": "users/nobody"}]
    hearth.prepare(file="job.jsonl", text=json.dumps(lines[0]) + "\n")
    hearth.plain("job create job.jsonl --dry-run")
    hearth.json("job create job.jsonl")
    job = hearth.json("job create - --on-error continue", stdin=json.dumps(lines[1]) + "\n", status=1)["id"]
    hearth.both(f"job show {job}")
    hearth.both(f"job failures {job}")
    hearth.both("job list")
    hearth.json(f"job stop {job} --yes")


def components(hearth: Shell) -> None:
    hearth.json("component create irc --secret-file -", stdin="first\n")
    hearth.both("component edit irc --upload")
    hearth.both("component set-secret irc --secret-file -", stdin="second\n")
    for line in ("forbid-upload irc", "allow-upload irc", "list", "show irc"):
        hearth.both(f"component {line}")
    hearth.json("component delete irc --yes")


def federation(hearth: Shell) -> None:
    """The node is no gateway, so the check ends at its first step."""
    hearth.both("federation domain set partner.example --policy push --dialback")
    for line in ("domain list", "domain show partner.example", "links"):
        hearth.both(f"federation {line}")
    hearth.both("federation check partner.example", status=1)
    hearth.json("federation domain delete partner.example --yes")


def contexts(hearth: Shell) -> None:
    hearth.both("context create home ${url} --secret-file -", stdin="${secret}", environment={})
    for line in ("use home", "list", "show home", "test home"):
        hearth.both(f"context {line}", environment={})
    hearth.json("user show ann --context home", environment={})
    hearth.json("context delete home", environment={})

    hearth.json("user show ann --data-dir ${data}", environment={})
    hearth.json("user show ann --url ${url}", environment={"HEARTH_API_SECRET": "${secret}"})


def synonyms(hearth: Shell) -> None:
    hearth.plain("property get lamp.secret")
    hearth.plain("key rm bot --yes")
    hearth.plain("room rm chess --service games --confirm chess")


def personal_data(hearth: Shell) -> None:
    hearth.plain("user export ann")
    hearth.json("user export ann ann.export")
    hearth.both("user erase ann --messages --dry-run")
    hearth.json("user erase ann --messages --yes")
    hearth.plain("user erase bob --yes")
