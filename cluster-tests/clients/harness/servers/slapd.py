"""OpenLDAP's server with two companies in it: one as OpenLDAP has people, one as Active Directory has them."""

import base64
import pathlib
import shutil
import subprocess
import tempfile

from harness.needs import require
from harness.ports import free_ports
from harness.waiting import eventually

MODULES = pathlib.Path("/usr/lib/ldap")
SCHEMA = pathlib.Path("/etc/ldap/schema")
OPEN = "dc=open,dc=example"
ACTIVE = "dc=active,dc=example"
READER, READERS_PASSWORD = "cn=reader", "reader's pass"

# Only what Active Directory has and OpenLDAP has not.
CONFIG = """
include {schema}/core.schema
include {schema}/cosine.schema
include {schema}/inetorgperson.schema
attributetype ( 1.2.840.113556.1.4.221 NAME 'sAMAccountName' EQUALITY caseIgnoreMatch SUBSTR caseIgnoreSubstringsMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
attributetype ( 1.2.840.113556.1.4.8 NAME 'userAccountControl' EQUALITY integerMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.27 SINGLE-VALUE )
attributetype ( 1.2.840.113556.1.4.96 NAME 'pwdLastSet' EQUALITY integerMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.27 SINGLE-VALUE )
objectclass ( 1.2.840.113556.1.5.9 NAME 'user' SUP inetOrgPerson STRUCTURAL MUST sAMAccountName MAY ( userAccountControl $ pwdLastSet ) )
objectclass ( 1.2.840.113556.1.5.8 NAME 'group' SUP top STRUCTURAL MUST cn MAY ( member $ description ) )
modulepath {modules}
moduleload back_mdb
moduleload memberof
TLSCertificateFile {folder}/cert.pem
TLSCertificateKeyFile {folder}/key.pem
{databases}
"""
DATABASE = """
database mdb
suffix "{suffix}"
rootdn "{reader},{suffix}"
rootpw "{password}"
directory {folder}
maxsize 104857600
overlay memberof
memberof-group-oc {group}
"""


def entry(dn, **attributes):
    """An entry in LDIF. Bytes and odd texts are in Base64, so they need no care."""
    lines = [f"dn:: {base64.b64encode(dn.encode()).decode()}"]
    for name, values in attributes.items():
        for value in values if isinstance(values, list) else [values]:
            value = value if isinstance(value, bytes) else str(value).encode()
            lines.append(f"{name}:: {base64.b64encode(value).decode()}")
    return "\n".join(lines) + "\n"


class Slapd:
    def __init__(self):
        self.folder = tempfile.TemporaryDirectory(prefix="hearth-slapd-")
        folder = pathlib.Path(self.folder.name)
        self.certificate = folder / "cert.pem"
        databases = ""
        for name, suffix, group in (("open", OPEN, "groupOfNames"), ("active", ACTIVE, "group")):
            (folder / name).mkdir()
            databases += DATABASE.format(suffix=suffix, reader=READER, password=READERS_PASSWORD, folder=folder / name, group=group)
        config = CONFIG.format(schema=SCHEMA, modules=MODULES, folder=folder, databases=databases)
        (folder / "slapd.conf").write_text(config)
        # Without a configuration of its own, openssl makes an authority of it, which no server can be.
        (folder / "openssl.conf").write_text("[req]\ndistinguished_name = name\n[name]\n")
        new_key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", folder / "key.pem"]
        name = ["-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost", "-days", "2", "-config", folder / "openssl.conf"]
        subprocess.run(["openssl", "req", "-x509", *new_key, *name, "-out", self.certificate], check=True, capture_output=True)
        self.port, self.tls_port = free_ports(2)
        self.start()

    def start(self):
        urls = f"ldap://127.0.0.1:{self.port} ldaps://127.0.0.1:{self.tls_port}"
        slapd = shutil.which("slapd", path="/usr/sbin:/usr/bin")
        self.process = subprocess.Popen([slapd, "-d", "0", "-h", urls, "-f", f"{self.folder.name}/slapd.conf"])
        eventually(lambda: self.modify(OPEN, "", check=False) == 0, "slapd")

    def halt(self):
        self.process.terminate()
        self.process.wait(20)

    def modify(self, suffix, ldif, check=True):
        """Adds entries, or changes them if the LDIF says so."""
        who = ["-D", f"{READER},{suffix}", "-w", READERS_PASSWORD, "-H", f"ldap://127.0.0.1:{self.port}"]
        done = subprocess.run(["ldapmodify", "-a", "-x", *who], input=ldif, text=True, capture_output=True)
        assert not check or done.returncode == 0, done.stderr
        return done.returncode

    def stop(self):
        self.halt()
        self.folder.cleanup()

    def settings(self, suffix, **more):
        """The properties of Openfire for one of the companies."""
        own = {
            "host": "localhost",
            "port": str(self.port),
            "startTlsEnabled": "true",
            "sslEnabled": "false",
            "baseDN": suffix,
            "adminDN": f"{READER},{suffix}",
            "adminPassword": READERS_PASSWORD,
        }
        return {f"ldap.{name}": value for name, value in (own | more).items()}


def start():
    """The server, if this machine has one."""
    require("slapd")
    return Slapd()
