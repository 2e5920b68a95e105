USE [openfire]
GO
INSERT [dbo].[ofVersion] ([name], [version]) VALUES (N'openfire',CAST(34 AS Numeric(18, 0)))
INSERT [dbo].[ofProperty] ([name], [propValue]) VALUES (N'xmpp.domain',N'example.org')
INSERT [dbo].[ofProperty] ([name], [propValue]) VALUES (N'sasl.mechs',N'GSSAPI')
INSERT [dbo].[ofUser] ([username], [name], [creationDate]) VALUES (N'ann',N'Zoë O''Neil',N'001700000000000')
INSERT [dbo].[ofUser] ([username], [name], [creationDate]) VALUES (N'bob',NULL,N'1')
INSERT [dbo].[ofRoster] ([rosterID], [username], [jid], [sub], [ask], [recv], [nick]) VALUES (1,N'ann',N'bob@example.org',3,-1,-1,N'Bob')
INSERT [dbo].[ofGroup] ([groupName], [description]) VALUES (N'Sales',N'x')
INSERT [dbo].[ofGroupUser] ([groupName], [username], [administrator]) VALUES (N'Sales',N'ann',0)
INSERT [dbo].[ofVCard] ([username], [vcard]) VALUES (N'ann',N'<vCard xmlns="vcard-temp"><FN>A</FN></vCard>')
INSERT [dbo].[ofMucService] ([serviceID], [subdomain]) VALUES (1,N'conference')
INSERT [dbo].[ofMucRoom] ([serviceID], [roomID], [name], [maxUsers], [subject]) VALUES (1,1,N'tea',30,N'A'+CHAR(38)+N'B')
INSERT [dbo].[ofMucAffiliation] ([roomID], [jid], [affiliation]) VALUES (1,N'ann@example.org',10)
INSERT [dbo].[ofMucConversationLog] ([roomID], [sender], [nickname], [logTime], [body]) VALUES (1,N'ann@example.org/a',N'Ann',N'1700000000002',N'hello')
INSERT [dbo].[ofOffline] ([username], [messageID], [creationDate], [stanza]) VALUES (N'bob',1,N'1700000000001',N'<message from="ann@example.org/a"><body>hi</body></message>')
GO
