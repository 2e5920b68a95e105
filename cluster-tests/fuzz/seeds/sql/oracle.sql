REM INSERTING into OPENFIRE.OFVERSION
SET DEFINE OFF;
Insert into OPENFIRE.OFVERSION (NAME,VERSION) values ('openfire',34);
Insert into OPENFIRE.OFPROPERTY (NAME,PROPVALUE) values ('xmpp.domain','example.org');
Insert into OPENFIRE.OFPROPERTY (NAME,PROPVALUE) values ('sasl.mechs','GSSAPI');
Insert into OPENFIRE.OFUSER (USERNAME,NAME,CREATIONDATE) values ('ann','Zoë O''Neil','001700000000000');
Insert into OPENFIRE.OFUSER (USERNAME,NAME,CREATIONDATE) values ('bob',NULL,'1');
Insert into OPENFIRE.OFROSTER (ROSTERID,USERNAME,JID,SUB,ASK,RECV,NICK) values (1,'ann','bob@example.org',3,-1,-1,'Bob');
Insert into OPENFIRE.OFGROUP (GROUPNAME,DESCRIPTION) values ('Sales','x');
Insert into OPENFIRE.OFGROUPUSER (GROUPNAME,USERNAME,ADMINISTRATOR) values ('Sales','ann',0);
Insert into OPENFIRE.OFVCARD (USERNAME,VCARD) values ('ann','<vCard xmlns="vcard-temp"><FN>A</FN></vCard>');
Insert into OPENFIRE.OFMUCSERVICE (SERVICEID,SUBDOMAIN) values (1,'conference');
Insert into OPENFIRE.OFMUCROOM (SERVICEID,ROOMID,NAME,MAXUSERS,SUBJECT) values (1,1,'tea',30,TO_CLOB(q'[O'Neil]') || chr(38));
Insert into OPENFIRE.OFMUCAFFILIATION (ROOMID,JID,AFFILIATION) values (1,'ann@example.org',10);
Insert into OPENFIRE.OFMUCCONVERSATIONLOG (ROOMID,SENDER,NICKNAME,LOGTIME,BODY) values (1,'ann@example.org/a','Ann','1700000000002','hello');
Insert into OPENFIRE.OFOFFLINE (USERNAME,MESSAGEID,CREATIONDATE,STANZA) values ('bob',1,'1700000000001','<message from="ann@example.org/a"><body>hi</body></message>');
COMMIT;
