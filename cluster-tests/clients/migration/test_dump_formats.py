"""Encodings and SQL dialects of dumps, and the variants of XEP-0227 that other servers write."""

import base64
import hashlib
import hmac
import itertools

import pytest

from harness.node import DOMAIN, Node
from harness.openfire import run_import
from harness.xmpp.client import Raw
from harness.xmpp.stanzas import exchange

USERNAMES = (f"user{number}" for number in itertools.count())
COLUMNS = "username, plainPassword, name, creationDate, modificationDate"


@pytest.fixture(scope="module")
def target():
    node = Node().serving()
    yield node
    assert node.stop() == 0, "".join(node.log)


@pytest.fixture
def load(target, tmp_path):
    """Imports these bytes, and returns the exit status and the output."""

    def run(content):
        (tmp_path / "dump").write_bytes(content)
        status, out, error = run_import(tmp_path / "dump", "--yes", url=target.url)
        return status, out + error

    return run


def name_of(node, user):
    return node.api("GET", f"/users/{user}", headers={"Accept": "application/json"}).json()["name"]


def logs_in(node, user, password):
    return "<success" in Raw(node).start_tls().plain(user, password)


def postgres(encoding, user, name):
    return (
        f"-- PostgreSQL database dump\nSET client_encoding = '{encoding}';\n"
        "COPY public.ofversion (name, version) FROM stdin;\nopenfire\t34\n\\.\n"
        f"COPY public.ofproperty (name, propvalue) FROM stdin;\nxmpp.domain\t{DOMAIN}\n\\.\n"
        f"COPY public.ofuser ({COLUMNS.lower()}) FROM stdin;\n{user}\tsecret\t{name}\t1\t1\n\\.\n"
        "-- PostgreSQL database dump complete\n"
    )


def mysql(encoding, user, name):
    return (
        f"/*!40101 SET NAMES {encoding} */;\n"
        "INSERT INTO `ofVersion` (name, version) VALUES ('openfire',34);\n"
        f"INSERT INTO `ofProperty` (name, propValue) VALUES ('xmpp.domain','{DOMAIN}');\n"
        f"CREATE TABLE `other` (`a` text);\nINSERT INTO `other` VALUES ('{name}');\n"
        f"INSERT INTO `ofUser` ({COLUMNS}) VALUES ('{user}','secret','{name}','1','1');\n"
    )


# In SJIS, GBK and BIG5 these names end with the byte of a backslash.
@pytest.mark.parametrize(
    ("dump", "encoding", "codec", "name"),
    [
        (postgres, "WIN1253", "cp1253", "Νίκος"),
        (postgres, "WIN1257", "cp1257", "Jānis"),
        (postgres, "WIN874", "cp874", "สมชาย"),
        (postgres, "WIN866", "cp866", "Иван"),
        (postgres, "ISO_8859_5", "iso8859_5", "Иван"),
        (postgres, "LATIN7", "iso8859_13", "Jānis"),
        (postgres, "KOI8U", "koi8_u", "Їжак"),
        (postgres, "EUC_KR", "euc_kr", "민준"),
        (postgres, "EUC_CN", "gb2312", "张伟"),
        (postgres, "SJIS", "shift_jis", "能登 十"),
        (postgres, "SQL_ASCII", "utf-8", "Müller"),
        (mysql, "cp1256", "cp1256", "سارة"),
        (mysql, "greek", "iso8859_7", "Νίκος"),
        (mysql, "sjis", "shift_jis", "能登 十"),
        (mysql, "gbk", "gbk", "王誠"),
        (mysql, "big5", "big5", "許功"),
    ],
)
def test_a_declared_encoding_is_decoded(target, load, dump, encoding, codec, name):
    user = next(USERNAMES)
    status, output = load(dump(encoding, user, name).encode(codec))
    assert status == 0, output
    assert name_of(target, user) == name


@pytest.mark.parametrize(
    ("dump", "encoding", "codec", "reason"),
    [
        (postgres, "EUC_TW", "utf-8", "EUC_TW is not supported"),
        (mysql, "cp850", "utf-8", "cp850 is not supported"),
        (postgres, "UTF8", "cp1251", "not valid UTF-8"),
        (mysql, "utf8mb4", "cp1251", "not valid UTF-8"),
        (postgres, "SQL_ASCII", "cp1251", "pg_dump --encoding"),
        (postgres, "WIN1251", "utf-16", "its text is Unicode"),
    ],
)
def test_text_that_cannot_be_decoded_is_refused(target, load, dump, encoding, codec, reason):
    user = next(USERNAMES)
    status, output = load(dump(encoding, user, "Иван Сергеевич Тургенев").encode(codec))
    assert status != 0 and reason in output, output
    assert target.api("GET", f"/users/{user}").status_code == 404


SQL_SERVER = f"""USE [openfire]
GO
/****** Object:  Table [dbo].[ofUser] ******/
SET ANSI_NULLS ON
GO
CREATE PROCEDURE [dbo].[seed] AS
SET NOCOUNT ON;
INSERT [dbo].[ofUser] ({COLUMNS}) VALUES (N'phantom', N'secret', NULL, N'1', N'1');
GO
INSERT [dbo].[ofVersion] ([name], [version]) VALUES (N'openfire', CAST(34 AS Numeric(18, 0)))
INSERT [dbo].[ofProperty] ([name], [propValue]) VALUES (N'xmpp.domain', N'{DOMAIN}')
GO
print 'Processed 100 total records'
INSERT [dbo].[ofRRDs] ([id], [bytes]) VALUES (N'a
GO
', 0xFF00)
INSERT [dbo].[ofUser] ({COLUMNS}) VALUES (N'ms1', N'secret', N'Zoë O''Neil \\ [李]', N'1', N'1')
INSERT [dbo].[ofUser] ({COLUMNS}) VALUES (N'ms2', N'secret', N'A'+CHAR(38)+N'B', N'1', N'1')
GO
"""
ORACLE = f"""--  DDL for Table OFUSER
REM INSERTING into OPENFIRE.OFVERSION
SET DEFINE OFF;
Insert into OPENFIRE.OFVERSION (NAME,VERSION) values ('openfire',34);
PROMPT Openfire's properties
Insert into OPENFIRE.OFPROPERTY (NAME,PROPVALUE) values ('xmpp.domain','{DOMAIN}');
CREATE OR REPLACE EDITIONABLE TRIGGER "OPENFIRE"."SEED" AFTER DELETE ON OFUSER BEGIN NULL;
Insert into OPENFIRE.OFUSER ({COLUMNS.upper()}) values ('phantom','secret',null,'1','1');
END;
/
Insert into OPENFIRE.OFUSER ({COLUMNS.upper()}) values ('ora1','secret',TO_CLOB(q'[Zoë O'Neil \\ [李]]'),'1','1');
Insert into OPENFIRE.OFUSER ({COLUMNS.upper()}) values ('ora2','secret',TO_CLOB('A')
|| chr(38) || TO_CLOB(q'[B]'),'1','1');
COMMIT;
EXIT
"""


@pytest.mark.parametrize(("script", "codec", "prefix"), [(SQL_SERVER, "utf-16", "ms"), (ORACLE, "utf-8", "ora")], ids=["sql-server", "oracle"])
def test_scripts_of_sql_server_and_oracle_are_imported(target, load, script, codec, prefix):
    status, output = load(script.replace("\n", "\r\n").encode(codec))
    assert status == 0, output
    assert [name_of(target, f"{prefix}{number}") for number in (1, 2)] == ["Zoë O'Neil \\ [李]", "A&B"]
    assert logs_in(target, f"{prefix}1", "secret")
    assert target.api("GET", "/users/phantom").status_code == 404


WITHOUT_CLOB = """CREATE TABLE "OPENFIRE"."OFVCARD" ("USERNAME" VARCHAR2(64), "VCARD" CLOB) STORAGE(INITIAL 65536);
Insert into OPENFIRE.OFVCARD (USERNAME) values ('ora1');
"""


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        (SQL_SERVER.removesuffix("GO\n"), "cut off"),
        (SQL_SERVER.replace("CHAR(38)", "REVERSE(N'x')"), "REVERSE()"),
        (ORACLE.replace("chr(38)", "(" * 10_000), "nested too deeply"),
        (ORACLE + WITHOUT_CLOB, "ofvcard.vcard"),
    ],
    ids=["truncated", "function", "nesting", "without-clob"],
)
def test_a_script_that_would_lose_data_is_refused(load, script, reason):
    status, output = load(script.encode())
    assert status != 0 and reason in output, output


def xep0227(users):
    return f"<server-data xmlns='urn:xmpp:pie:0'><host jid='{DOMAIN}'>{users}</host></server-data>".encode()


@pytest.mark.parametrize(("digest", "prefix", "works"), [("sha1", "", True), ("sha256", "sha256,", True), ("sha512", "sha512,", False)])
def test_scram_keys_of_old_ejabberd_are_not_a_password(target, load, tmp_path, digest, prefix, works):
    user, salt = next(USERNAMES), b"0123456789abcdef"
    salted = hashlib.pbkdf2_hmac(digest, b"secret", salt, 4096)
    stored = hashlib.new(digest, hmac.digest(salted, b"Client Key", digest)).digest()
    fields = [base64.b64encode(base64.b64encode(value)).decode() for value in (stored, hmac.digest(salted, b"Server Key", digest), salt)]
    attribute = f"scram:{prefix}{','.join(fields)},4096"
    status, output = load(xep0227(f"<user name='{user}' password='{attribute}'/>"))
    assert status == 0, output
    assert logs_in(target, user, "secret") == works
    assert not logs_in(target, user, attribute)
    assert works or user in run_import("--check", tmp_path / "dump")[1]


def test_offline_messages_without_a_delay_are_delivered_in_order(target, load, tmp_path):
    user, bodies = next(USERNAMES), ["one", "yes", "yes", "four"]
    messages = "".join(f"<message xmlns='jabber:client' from='bob@{DOMAIN}/pc' type='chat'><body>{body}</body></message>" for body in bodies)
    status, output = load(xep0227(f"<user name='{user}' password='secret'><offline-messages>{messages}</offline-messages></user>"))
    assert status == 0, output
    assert "without <delay>" in run_import("--check", tmp_path / "dump")[1]
    client = Raw(target).start_tls().login(user).send("<presence/>")
    for body in bodies:
        assert f"<body>{body}</body>" in client.expect("message")
    assert not any(stanza.matches("message") for stanza in exchange(client))
