"""Openfire dumps, recorded in `data` or generated, and `hearth import`."""

import json
import pathlib

from harness.cli import run_cli
from harness.node import DOMAIN, Node

DATA = pathlib.Path(__file__).parent / "data"
SECURITY = ("--security-xml", DATA / "security.xml")
DUMP = DATA / "openfire-pg_dump.sql.gz"
ADMIN = {"username": "admin", "plainpassword": "a long password"}


def run_import(*arguments: object, url: str = "") -> tuple[int, str, str]:
    """Runs `hearth import`, and returns its exit status, output and error output."""
    done = run_cli(None, "import", *arguments, environment={"HEARTH_URL": url}, timeout=None)
    return done.returncode, done.stdout, done.stderr


def write_dump(folder: pathlib.Path, properties: dict[str, str], **tables: list[dict]) -> pathlib.Path:
    tables["ofversion"] = [{"name": "openfire", "version": 38}]
    # Without this setting, every dump would get a warning about archiving.
    properties = {"xmpp.domain": DOMAIN, "conversation.messageArchiving": "true", **properties}
    tables["ofproperty"] = [{"name": key, "propvalue": value} for key, value in properties.items()]
    lines = []
    for table, rows in tables.items():
        lines += [f"COPY public.{table} ({', '.join(rows[0])}) FROM stdin;", *("\t".join(map(str, row.values())) for row in rows), "\\."]
    path = folder / "openfire.sql"
    path.write_text("\n".join([*lines, "-- PostgreSQL database dump complete\n"]))
    return path


def run(node: Node, dump: pathlib.Path, *options: object) -> dict[str, dict]:
    status, out, error = run_import("--json", dump, *options, url=node.url)
    assert status == 0, out + error
    return json.loads(out)["kinds"]
