"""Tours of the commands that operate a node, a cluster and a directory."""

import shlex

from harness.directory import company, person
from harness.node import DOMAIN, jid
from harness.servers import slapd
from tools.callers.recorder import Recorder
from tools.callers.shell import Shell


def node(recorder: Recorder) -> None:
    hearth = Shell(recorder)
    hearth.prepare(start=1, config="")
    for part in (imports, backups, continuous_backup, manifests, local_commands, stopped_node):
        part(hearth)


def _dump(user: str, plugins: dict[str, int], properties: dict[str, str]) -> str:
    """An Openfire database as pg_dump writes it."""
    tables = {
        "ofversion (name, version)": {"openfire": 38, **plugins}.items(),
        "ofproperty (name, propvalue)": {"xmpp.domain": DOMAIN, **properties}.items(),
        "ofuser (username, plainpassword, creationdate)": [(name, "secret", "001600000000000") for name in ("admin", user)],
        "ofmucservice (serviceid, subdomain)": [(1, "conference")],
    }
    lines = ["-- PostgreSQL database dump"]
    for table, rows in tables.items():
        lines += [f"COPY public.{table} FROM stdin;", *("\t".join(map(str, row)) for row in rows), "\\."]
    return "\n".join([*lines, "-- PostgreSQL database dump complete\n"])


def imports(hearth: Shell) -> None:
    """Each dump is also imported without `--yes`, unless the release then asks for a decision."""
    api = {"plugin.restapi.enabled": "true", "plugin.restapi.httpAuth": "secret"}
    dumps = {
        "default.sql": _dump("ann", {}, {}),
        "plugins.sql": _dump("bob", {"monitoring": 9}, api),
        "archiving.sql": _dump("cid", {"monitoring": 9}, {"conversation.messageArchiving": "true"}),
    }
    for name, text in dumps.items():
        hearth.prepare(file=name, text=text)
        hearth.both(f"import {name} --check", may_fail=True)
        hearth.both(f"import {name}", may_fail=True)
        hearth.both(f"import {name} --yes")
    hearth.json("import default.sql --yes --replace --only users,groups")

    hearth.plain("export")
    hearth.json("export accounts.xml")
    hearth.plain("export ejabberd.xml --for ejabberd")
    hearth.plain("export prosody --for prosody")

    user = f"<user name='dan' password='secret'><query xmlns='jabber:iq:roster'><item jid='{jid('ann')}' subscription='both'/></query></user>"
    hearth.prepare(file="xep0227.xml", text=f"<server-data xmlns='urn:xmpp:pie:0'><host jid='{DOMAIN}'>{user}</host></server-data>")
    hearth.both("import xep0227.xml --check")
    hearth.both("import xep0227.xml")
    hearth.both("import default.sql --check --against-cluster --only users")


def backups(hearth: Shell) -> None:
    hearth.plain("group create Crew --member ann")
    hearth.plain("room create tea")
    hearth.json("backup hearth.backup")
    hearth.plain("backup . --keep=2")
    hearth.both("backup verify hearth.backup")

    for line in ("user delete ann --confirm ann", "group delete Crew --yes", "room delete tea --confirm tea"):
        hearth.plain(line)
    hearth.json("backup undelete hearth.backup --user ann --yes")
    hearth.plain("backup undelete hearth.backup --missing --yes")
    hearth.plain("restore hearth.backup --data-dir restored", environment={})


def continuous_backup(hearth: Shell) -> None:
    # A follower never ends, and begins with a base backup.
    for line in ("backup follow archive --keep-days=7", "backup follow second-archive --json"):
        hearth.plain(line, stop_after="stored a base backup")
    hearth.both("backup list archive")

    position = {"cluster": hearth.get("/cluster")["clusterId"], "target": "s3://backups/chat", "archivedIndex": None}
    for follower in ("first", "second"):
        url = f"{hearth.recorder.player.nodes[0].url}/hearth/v1/backup/followers/{follower}"
        assert hearth.recorder.request("PUT", url, json=position).ok
    hearth.both("backup followers")
    hearth.plain("backup retire first")
    hearth.json("backup retire second")


def manifests(hearth: Shell) -> None:
    hearth.both("manifest export --only groups,rooms")

    hearth.prepare(file="chat.yaml", text="groups:\n  Drivers:\n    description: On the road\n")
    hearth.plain("manifest diff chat.yaml", status=8)
    hearth.both("manifest apply chat.yaml --dry-run")
    hearth.plain("manifest apply chat.yaml --prune --yes")
    hearth.both("manifest diff chat.yaml")


def local_commands(hearth: Shell) -> None:
    hearth.both("health --url ${url} --ready")
    hearth.both("health --url ${url} --part deadlock")
    for line in ("config example", "secret cluster-secret", "completion bash", "man .", "--version"):
        hearth.plain(line, environment={})

    listeners = " ".join(f"--{name}-listen ${{address{number}}}" for number, name in enumerate(("rest", "xmpp", "xmpps", "files")))
    options = f"--config hearth.toml --data-dir new --domain {DOMAIN} {listeners}"
    hearth.prepare(file="hearth.toml", text="[xmpp]\narchive_days = 30\n")
    hearth.both(f"config check {options}", environment={})
    hearth.plain(f"serve {options}", environment={"HEARTH_ADMIN_PASSWORD": "a long password"}, stop_after="serving http://")


def stopped_node(hearth: Shell) -> None:
    hearth.prepare(stop=0)
    hearth.plain("state --data-dir ${data}", environment={})
    hearth.both("log --data-dir ${data}", environment={})


def cluster(recorder: Recorder) -> None:
    hearth = Shell(recorder)
    hearth.prepare(start=3, config='[notifications]\nxmpp = ["admin"]\ndelay_s = 3600\n')
    hearth.both("cluster next --wait")
    for line in ("status", "nodes --checksum", "workers", "history --range 1h", "incidents --range 7d", "test-notification"):
        hearth.both(f"cluster {line}")
    hearth.both("cluster accept-tolerance")
    hearth.both("cluster report report.tar.gz --force")

    for line in ("compact", "scrub", "losses", "accept-loss --yes", "retention", "confirm-retention --yes", "confirm-time --yes", "discard-unarchived --yes"):
        hearth.both(f"cluster {line}")

    first, second, third = (hearth.get("/cluster", node)["nodeId"] for node in range(3))
    silence = hearth.json(f"cluster silence {third} --check memory --for 2h --comment 'a load test'")["id"]
    hearth.both("cluster silences")
    hearth.json(f"cluster unsilence {silence}")

    # A transfer can fail while an election is under way, so scripts repeat it.
    for leader in (second, first):
        recorder.poll(lambda leader=leader: hearth.plain(f"cluster transfer {leader} --json", may_fail=True), "the transfer")
    hearth.both(f"cluster drain {third} --deadline 2h")
    hearth.both(f"cluster undrain {third}")
    hearth.json(f"cluster remove {third} --yes")

    hearth.prepare(kill=1)
    hearth.prepare(kill=0)
    hearth.plain("recover --data-dir ${data} --yes", environment={})


def directory(recorder: Recorder) -> None:
    hearth = Shell(recorder)
    hearth.prepare(ldap="\n".join([company(slapd.OPEN), person("mira")]))
    hearth.prepare(start=1, config='[directory]\nca = "${ldap_ca}"\n')
    settings = {"port": "${ldap_port}", "startTlsEnabled": "true", "sslEnabled": "false", "baseDN": slapd.OPEN}
    settings |= {"adminDN": f"{slapd.READER},{slapd.OPEN}", "adminPassword": slapd.READERS_PASSWORD, "host": "localhost"}
    for name, value in settings.items():
        hearth.plain(f"property set ldap.{name} {shlex.quote(value)}")

    hearth.both("directory check")
    hearth.both("directory check --login mira --login-password-file -", stdin="pass of mira\n")
    hearth.both("directory sync --confirm")
    url = f"{recorder.player.nodes[0].url}/hearth/v1/directory"
    assert recorder.request("POST", f"{url}/check", json={"username": "mira", "password": "pass of mira"}).ok
    assert recorder.request("POST", f"{url}/renewal", params={"confirm": "true"}).ok
