#![allow(clippy::unwrap_used)]

use hearth_base::clock::Timestamp;
use hearth_base::formats;
use hearth_base::jid::{BareJid, Jid};
use hearth_state::messages::{Handling, Message};
use hearth_state::pubsub::Command::Publish;
use hearth_state::pubsub::{Actor, Address, Limits, NewItem, Publication};
use hearth_state::testing::{World, name};
use hearth_state::{
    Applied, Collection, Context, Effect, Table, blocks, groups, private, rosters, vcards,
};
use quick_xml::events::Event;
use quick_xml::reader::Reader;

use super::*;
use crate::chat::archive::tests::MemoryArchive;

/// The user `ann` with data of every kind, and a message from her to `bob`.
fn source() -> ExportSource {
    let mut world = World::with_users(&["ann", "bob"]);
    let (username, bob) = (name("ann"), BareJid::parse("bob@example.org").unwrap());
    world.apply(vcards::Command::Set {
        username: username.clone(),
        vcard: "<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>".into(),
    });
    world.apply(private::Command::Set {
        username: username.clone(),
        key: "bookmarks".into(),
        element: "<b xmlns='x'><password>tea-secret</password></b>".into(),
    });
    world.apply(blocks::Command::Block {
        username,
        jids: vec![Jid::parse("eve@example.com/pc").unwrap()],
    });
    let ann = BareJid::parse("ann@example.org").unwrap();
    world.apply(groups::Command::Join {
        jid: ann.clone(),
        groups: vec!["Crew & Co".into()],
    });
    world.apply(rosters::Command::Add {
        owner: ann.clone(),
        contact: bob.clone(),
        entry: rosters::Contact {
            nickname: Some("B'ob".into()),
            groups: ["Friends".into()].into(),
            ..rosters::Contact::default()
        },
    });
    world.apply(Publish(Publication {
        address: Address::of_account(&name("ann"), "urn:xmpp:bookmarks:1"),
        by: Actor {
            user: ann.clone(),
            session: 0,
        },
        item: Some(NewItem {
            id: "tea@rooms".into(),
            payload: "<conference xmlns='urn:xmpp:bookmarks:1'/>".into(),
        }),
        options: Vec::new(),
        limits: Limits {
            payload: 1000,
            items: 1000,
            nodes: 1000,
            bytes: 1000,
            subscribers: 1000,
        },
    }));
    let message = Message {
        from: Jid::parse("ann@example.org/pc").unwrap(),
        to: bob.into(),
        stanza: "<message type='chat' id='1'><body>a > b</body></message>".into(),
        handling: Handling::default(),
    };
    let routed = Effect::MessageRouted {
        user: name("bob"),
        message: message.into(),
        recipients: Vec::new(),
        copied: Vec::new(),
        author: None,
    };
    let cx = Context::new(
        99,
        Timestamp(1_700_000_000_000),
        ann.to_domain(),
        formats::NEWEST,
    );
    let mut archive = MemoryArchive::default();
    for put in world.state.messages.on_effect(&cx, routed).table {
        archive.0.insert(put.key, put);
    }
    let audited: Applied = world.audited("deleted the vCard of ann");
    let mut audit = MemoryArchive::default();
    for put in audited.table {
        assert_eq!(put.table, Table::Audit);
        audit.0.insert(put.key, put);
    }
    ExportSource {
        archive: Archive {
            index: Arc::new(archive),
            state: Arc::new(world.state),
            audience: hearth_state::messages::Audience::Participants,
        },
        tables: Arc::new(audit),
        domain: ann.to_domain(),
        secret: "secret".into(),
        files_url: String::new(),
    }
}

fn export_xml(source: &ExportSource, usernames: &[&str], secrets: bool) -> String {
    let contents = ExportOptions {
        secrets,
        is_personal: !secrets,
        server: secrets,
    };
    let (mut out, names) = (Vec::new(), usernames.iter().map(|username| name(username)));
    let names: Vec<Localpart> = names.collect();
    write(&mut out, source, names.iter(), contents).unwrap();
    let text = String::from_utf8(out).unwrap();
    let mut reader = Reader::from_str(&text);
    while reader.read_event().unwrap() != Event::Eof {}
    text
}

#[test]
fn a_personal_export_has_everything_but_passwords() {
    let text = export_xml(&source(), &["ann"], false);
    for part in [
        "<host jid='example.org'><user name='ann'>",
        "<item jid='bob@example.org' name='B&apos;ob' subscription='none'><group>Friends</group>",
        "<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>",
        "<b xmlns='x'></b>",
        "<items node='urn:xmpp:bookmarks:1'><item id='tea@rooms' h:at='",
        "<item type='jid' value='eve@example.com/pc' action='deny' order='1'/>",
        "<delay xmlns='urn:xmpp:delay' stamp='2023-11-14T22:13:20.000Z'/><message \
         xmlns='jabber:client' from='ann@example.org/pc' to='bob@example.org' type='chat' id='1'>\
         <body>a > b</body></message></forwarded></result></archive>",
        "<group name='Crew &amp; Co' role='member'/>",
        "<summary>deleted the vCard of ann</summary>",
    ] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
    assert!(!text.contains("scram") && !text.contains("tea-secret"));
}

#[test]
fn a_full_export_has_all_accounts_with_their_credentials() {
    let text = export_xml(&source(), &["ann", "bob"], true);
    let bob = &text[text.find("<user name='bob'>").unwrap()..];
    assert!(bob.contains("<offline-messages><message xmlns='jabber:client' from='ann@"));
    assert!(bob.contains("<delay xmlns='urn:xmpp:delay' stamp='2023-11-14"));
    let keys = "<scram-credentials xmlns='urn:xmpp:pie:0#scram' mechanism='SCRAM-SHA-256'>\
                <iter-count>4096</iter-count><salt>";
    assert_eq!(text.matches(keys).count(), 2);
    assert!(text.contains("tea-secret") && !text.contains("audit-entry"));
    assert!(text.contains("<json xmlns='urn:xmpp:json:0'>{\"group\":{\"name\":\"Crew &amp; Co\""));
    assert!(text.contains("<field var='pubsub#access_model'><value>whitelist</value></field>"));
}
