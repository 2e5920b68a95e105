-- PostgreSQL database dump
SET client_encoding = 'UTF8';
CREATE FUNCTION f() RETURNS int AS $x$ SELECT 1; $x$ LANGUAGE sql;
COPY public.ofversion (name, version) FROM stdin;
openfire	34
\.
COPY public.ofproperty (name, propvalue) FROM stdin;
xmpp.domain	example.org
sasl.mechs	GSSAPI
\.
COPY public.ofuser (username, name, creationdate) FROM stdin;
ann	Zoë O'Neil	001700000000000
bob	\N	1
\.
COPY public.ofroster (rosterid, username, jid, sub, ask, recv, nick) FROM stdin;
1	ann	bob@example.org	3	-1	-1	Bob
\.
COPY public.ofgroup (groupname, description) FROM stdin;
Sales	x
\.
COPY public.ofgroupuser (groupname, username, administrator) FROM stdin;
Sales	ann	0
\.
COPY public.ofvcard (username, vcard) FROM stdin;
ann	<vCard xmlns="vcard-temp"><FN>A</FN></vCard>
\.
COPY public.ofmucservice (serviceid, subdomain) FROM stdin;
1	conference
\.
COPY public.ofmucroom (serviceid, roomid, name, maxusers, subject) FROM stdin;
1	1	tea	30	Hi
\.
COPY public.ofmucaffiliation (roomid, jid, affiliation) FROM stdin;
1	ann@example.org	10
\.
COPY public.ofmucconversationlog (roomid, sender, nickname, logtime, body) FROM stdin;
1	ann@example.org/a	Ann	1700000000002	hello
\.
COPY public.ofoffline (username, messageid, creationdate, stanza) FROM stdin;
bob	1	1700000000001	<message from="ann@example.org/a"><body>hi</body></message>
\.
-- PostgreSQL database dump complete
