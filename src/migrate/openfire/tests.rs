//! Data found in real Openfire databases is either imported or listed in the report.

use std::io::Write;

use hearth_service::import::ImportResult;
use hearth_service::import::line::{Line, Property};

use crate::{Batch, Dump, Options, Part, Parts, Report, SecurityFile};

/// The first line of each table names its columns.
const TABLES: [(&str, &str); 8] = [
    ("ofversion", "name, version\nopenfire\t38"),
    (
        "ofproperty",
        "name, propvalue\nxmpp.domain\texample.org\nadmin.authorizedJIDs\tann@example.org, gone@example.org",
    ),
    ("ofuser", "username, plainpassword\nadmin\tx\nAnn\tx"),
    ("ofmucservice", "serviceid, subdomain\n1\tconference"),
    (
        "ofmucroom",
        "serviceid, roomid, name, subject\n1\t1\tlobby\t",
    ),
    (
        "ofmucaffiliation",
        "roomid, jid, affiliation\n1\tgone@example.org\t10",
    ),
    (
        "ofmucconversationlog",
        "roomid, sender, nickname, logtime, body, stanza\n\
         1\tann@example.org/a\tAnn\t001\tdamaged\t<message><body>dama\n\
         1\tann@example.org/a\tAnn\t002\tempty & plain\t\n\
         9\tann@example.org/a\tAnn\t003\tno room\t",
    ),
    (
        "ofoffline",
        "username, creationdate, stanza\n\
         ann\t004\t<message><body>waits</body></message>\n\
         ann\t005\t<message><body>cut\n\
         gone\t006\t<message><body>for nobody</body></message>",
    ),
];

fn read() -> (String, Vec<Line>) {
    read_with(&[])
}

fn write_dump(more: &[(&str, &str)]) -> tempfile::NamedTempFile {
    let mut tables: Vec<(&str, String)> = TABLES
        .iter()
        .map(|(table, text)| (*table, (*text).to_owned()))
        .collect();
    for (table, text) in more {
        match tables.iter_mut().find(|(name, _)| name == table) {
            Some((_, rows)) => *rows += &format!("\n{text}"),
            None => tables.push((table, (*text).to_owned())),
        }
    }
    let mut file = tempfile::NamedTempFile::new().unwrap();
    for (table, text) in tables {
        let (columns, rows) = text.split_once('\n').unwrap();
        let copy = format!("COPY public.{table} ({columns}) FROM stdin;\n{rows}\n\\.\n");
        file.write_all(copy.as_bytes()).unwrap();
    }
    file
}

/// Like [`read`], with additional rows or tables.
fn read_with(more: &[(&str, &str)]) -> (String, Vec<Line>) {
    let (report, lines) = read_file(&write_dump(more), Options::default());
    (report.to_string(), lines)
}

fn read_file(file: &tempfile::NamedTempFile, options: Options) -> (Report, Vec<Line>) {
    let dump = Dump::read(file.path(), options, &|file| Box::new(file)).unwrap();
    assert_balanced(&dump.report);
    let (report, mut lines) = (dump.report.clone(), Vec::new());
    let mut take = |line| {
        lines.push(line);
        Ok(())
    };
    dump.emit(&|file| Box::new(file), &mut take).unwrap();
    (report, lines)
}

fn assert_balanced(report: &Report) {
    assert!(!report.to_string().contains("do not add up"), "{report}");
}

fn assert_reports(report: &str, texts: &[&str]) {
    for text in texts {
        assert!(report.contains(text), "{text}: {report}");
    }
}

#[test]
fn a_message_keeps_its_text_if_its_stanza_is_damaged() {
    let (report, lines) = read();
    let messages = lines.iter().filter_map(|line| match line {
        Line::Message(message) => Some((message.at.0, message.stanza.as_str())),
        _ => None,
    });
    let said = |text| format!("<message type='groupchat'><body>{text}</body></message>");
    let (damaged, empty) = (said("damaged"), said("empty &amp; plain"));
    let waiting = "<message><body>waits</body></message>";
    let expected = [(1, damaged.as_str()), (2, &empty), (4, waiting)];
    let messages: Vec<_> = messages.filter(|(at, _)| *at < 6).collect();
    assert_eq!(messages, expected);
    assert_reports(
        &report,
        &[
            "1 offline messages\n",
            "2 archived messages\n",
            "1 messages: were sent in rooms that no longer exist",
            "1 messages: are damaged",
            "gone: has offline messages, but no account",
        ],
    );
}

#[test]
fn only_openfire_administrators_with_an_account_become_administrators() {
    let (report, lines) = read();
    let admins = lines.iter().find_map(|line| match line {
        Line::Property(Property { key, value, .. }) if key == "admin.authorizedJIDs" => Some(value),
        _ => None,
    });
    assert_eq!(admins.map(String::as_str), Some("ann@example.org"));
    assert!(
        report.contains("admin: is not an administrator"),
        "{report}"
    );
}

#[test]
fn accounts_in_ldap_come_with_the_settings_of_their_directory() {
    let ldap = "provider.user.className\torg.example.LdapUserProvider\nldap.host\tdc1.corp.example";
    let (report, lines) = read_with(&[("ofproperty", ldap)]);
    let settings = match lines.first() {
        Some(Line::Directory(directory)) => directory.settings.as_slice(),
        _ => &[],
    };
    let settings: Vec<_> = settings
        .iter()
        .map(|one| (&*one.key, &*one.value))
        .collect();
    let expected = [
        ("ldap.host", "dc1.corp.example"),
        ("ldap.groupNameField", ""),
    ];
    assert_eq!(settings, expected);
    assert!(report.contains("ldap.adminPassword"), "{report}");
}

#[test]
fn a_hybrid_provider_imports_database_and_ldap_accounts() {
    let hybrid = |second: &str| {
        let properties = format!(
            "provider.user.className\torg.example.HybridUserProvider\n\
             hybridUserProvider.primaryProvider.className\torg.example.DefaultUserProvider\n\
             hybridUserProvider.secondaryProvider.className\torg.example.{second}\n\
             ldap.host\tdc1.corp.example"
        );
        read_with(&[("ofproperty", &properties)])
    };
    let (report, lines) = hybrid("LdapUserProvider");
    assert!(matches!(lines.first(), Some(Line::Directory(_))));
    assert!(report.contains("2 accounts"), "{report}");
    for note in ["outside this database", "external provider"] {
        assert!(!report.contains(note), "{report}");
    }
    let (report, _) = hybrid("JDBCUserProvider");
    assert_reports(
        &report,
        &["accounts: some users of example.org", "(JDBCUserProvider)"],
    );
}

#[test]
fn one_invalid_value_does_not_block_other_data() {
    let long = format!("1\t2\tdev\t{}", "y".repeat(5000));
    let (report, lines) = read_with(&[
        ("ofmucroom", &long),
        ("ofmucroom", "1\t3\tLobby\t"),
        ("ofmucroom", "1\t4\tno spaces\t"),
        ("ofgroup", "groupname\nsales"),
        (
            "ofgroupuser",
            "groupname, username, administrator\nsales\tann\t0\nsales\tAnn\t1",
        ),
        (
            "ofroster",
            "rosterid, username, jid, sub\n1\tann\tbob@example.org\t3\n2\tann\tBob@example.org/x\t1",
        ),
        (
            "ofvcard",
            "username, vcard\nann\t<vCard><FN>Ann</FN></vCard>",
        ),
        ("ofpubsubnode", "serviceid, nodeid, leaf\npubsub\tnews\t1"),
        (
            "ofpubsubitem",
            "serviceid, nodeid, id, payload\npubsub\tnews\t\t<a/>\npubsub\tnews\t1\t<a/>",
        ),
    ]);
    assert_reports(
        &report,
        &[
            "Lobby@conference: differs from another room",
            "no spaces@conference: not a valid chat room name",
            "Bob@example.org/x of ann: a duplicate roster item",
            "news of pubsub: an item without an id",
        ],
    );
    for line in &lines {
        match line {
            Line::Room(room) => {
                let subject = room.subject.as_ref().map_or(0, |one| one.text.len());
                assert_eq!(subject, if room.name.room == "dev" { 4000 } else { 0 });
            }
            Line::Group(group) => {
                assert_eq!((group.admins.len(), group.members.len()), (1, 0));
            }
            Line::Roster(roster) => assert_eq!(roster.contacts.len(), 1),
            Line::Vcard(vcard) => assert!(vcard.xml.contains("vcard-temp")),
            Line::Node(node) => assert_eq!(node.items.len(), 1),
            _ => {}
        }
    }
}

#[test]
fn a_room_is_imported_before_its_vcard() {
    let photo = "<PHOTO><BINVAL>R0lGODlh</BINVAL></PHOTO>";
    let vcards = format!(
        "username, vcard\nlobby@conference.example.org\t<vCard xmlns='vcard-temp'>{photo}</vCard>\n\
         gone@conference.example.org\t<vCard xmlns='vcard-temp'/>"
    );
    let (report, lines) = read_with(&[("ofvcard", &vcards)]);
    assert_reports(
        &report,
        &[
            "1 room vCards\n",
            "vCards of 1 rooms: these rooms no longer exist",
        ],
    );
    let index_of = |is_it: fn(&Line) -> bool| lines.iter().position(is_it);
    let room = index_of(|line| matches!(line, Line::Room(_)));
    let vcard = index_of(|line| match line {
        Line::RoomVcard(vcard) => vcard.room.room == "lobby" && vcard.xml.contains("R0lGODlh"),
        _ => false,
    });
    assert!(room.is_some() && room < vcard, "{lines:?}");
}

#[test]
fn everything_that_is_not_imported_is_reported() {
    let (report, lines) = read_with(&[
        (
            "ofmucserviceprop",
            "serviceid, name, propvalue\n1\tcreate.anyone\ttrue\n1\thistory.type\tall",
        ),
        ("ofgroup", "groupname\nsales"),
        ("ofgroupprop", "groupname, name, propvalue\nsales\tfloor\t3"),
        ("ofsipuser", "username, sipusername\nann\t100"),
        (
            "ofprivacylist",
            "username, name, isdefault, list\nann\thidden\t0\t<list><item order='1'/></list>\nann\tcut\t1\t<list",
        ),
        ("ofuserprop", "username, name, propvalue\ngone\ta\tb"),
        (
            "ofvcard",
            "username, vcard\ngone\t<vCard xmlns='vcard-temp'/>",
        ),
        (
            "ofmucconversationlog",
            "1\tann@example.org/a\tAnn\t000\tat no time\t",
        ),
        ("ofpubsubnode", "serviceid, nodeid, leaf\npubsub\tall\t0"),
    ]);
    assert_reports(
        &report,
        &[
            "history.type of conference: a setting",
            "floor of sales: a property of a group",
            "ofsipuser (1 rows): an unsupported table",
            "ann (cut): a privacy list is not imported",
            "ann (hidden): an item of a privacy list is skipped",
            "gone: properties of an account",
            "gone: has a vCard, but no account",
            "1 messages: have no timestamp",
            "all of pubsub: a collection node",
        ],
    );
    let is_restricted = |line: &Line| match line {
        Line::Property(one) => one.key == "xmpp.muc.create.anyone" && one.value == "true",
        _ => false,
    };
    assert!(lines.iter().any(is_restricted));
}

#[test]
fn an_item_that_contacts_can_read_is_not_private_storage() {
    let nodes = "serviceid, nodeid, leaf, accessmodel\n\
        ann@example.org\turn:keys\t1\tpresence\n\
        ann@example.org\turn:notes\t1\twhitelist";
    let items = "serviceid, nodeid, id, jid, payload\n\
        ann@example.org\turn:keys\tcurrent\tann@example.org\t<keys xmlns=\"urn:keys\"/>\n\
        ann@example.org\turn:notes\tcurrent\tann@example.org\t<notes xmlns=\"urn:notes\"/>";
    let (_, lines) = read_with(&[("ofpubsubnode", nodes), ("ofpubsubitem", items)]);
    let published = lines.iter().filter_map(|line| match line {
        Line::Node(node) => Some(&*node.name),
        _ => None,
    });
    assert_eq!(published.collect::<Vec<_>>(), ["urn:keys"]);
    let stored = lines.iter().filter_map(|line| match line {
        Line::Private(document) => Some(&*document.xml),
        _ => None,
    });
    let stored: Vec<_> = stored.collect();
    assert_eq!(stored, ["<notes xmlns=\"urn:notes\"/>"]);
}

/// The room, author, time and body of a groupchat message.
type Groupchat = (&'static str, &'static str, i64, &'static str);

/// Imports a room log and the plugin's archive. Returns the report, the times of their messages as
/// they are sent, and whether the import has the id that 0.4 gave it.
fn import_rooms(
    log: &[Groupchat],
    plugin: &[Groupchat],
    continues_former: bool,
) -> (String, Vec<i64>, bool) {
    let log = log
        .iter()
        .map(|(id, user, at, body)| format!("{id}\t{user}@example.org/a\t{user}\t{at}\t{body}\t"));
    let plugin = plugin.iter().map(|(room, user, at, body)| {
        format!("{user}@example.org\t{room}@conference.example.org\t{user}\t{at}\t{body}")
    });
    let columns = std::iter::once("fromjid, tojid, tojidresource, sentdate, body".to_owned());
    let file = write_dump(&[
        ("ofmucroom", "1\t2\tdeals\t"),
        ("ofmucconversationlog", &log.collect::<Vec<_>>().join("\n")),
        (
            "ofmessagearchive",
            &columns.chain(plugin).collect::<Vec<_>>().join("\n"),
        ),
    ]);
    let dump = Dump::read(file.path(), Options::default(), &|file| Box::new(file)).unwrap();
    assert_balanced(&dump.report);
    let (report, former_id) = (dump.report.to_string(), dump.former_id);
    let (mut times, mut has_former_id) = (Vec::new(), false);
    let mut send = |batch: Batch| {
        has_former_id = batch.import == former_id;
        times.extend(batch.lines.iter().filter_map(|line| match line {
            Line::Message(message) if message.at.0 >= 100 => Some(message.at.0),
            _ => None,
        }));
        Ok(ImportResult {
            continues_former,
            ..ImportResult::default()
        })
    };
    dump.deliver(String::new(), &|file| Box::new(file), &mut send)
        .unwrap();
    (report, times, has_former_id)
}

#[test]
fn a_room_message_is_a_copy_only_with_the_same_room_author_body_and_time() {
    for (archived, expected) in [
        (("lobby", "ann", 201, "ok"), vec![200]),
        (("lobby", "ann", 199, "ok"), vec![200]),
        (("deals", "ann", 201, "ok"), vec![200, 201]),
        (("lobby", "bob", 201, "ok"), vec![200, 201]),
        (("lobby", "ann", 201, "no"), vec![200, 201]),
        (("lobby", "ann", 60_201, "ok"), vec![200, 60_201]),
    ] {
        let (report, times, has_former_id) =
            import_rooms(&[("1", "ann", 200, "ok")], &[archived], false);
        assert_eq!(times, expected, "{archived:?}");
        assert_eq!(has_former_id, expected == [200], "{archived:?}");
        assert_reports(
            &report,
            &[&format!("{} archived messages\n", 2 + times.len())],
        );
    }
}

#[test]
fn unlogged_room_messages_are_sorted_by_time_unless_a_former_import_continues() {
    let log = [200, 300].map(|at| ("1", "ann", at, "ok"));
    let plugin = [401, 301, 201, 101].map(|at| ("lobby", "ann", at, "ok"));
    for (continues, expected) in [(false, [101, 200, 300, 401]), (true, [200, 300, 101, 401])] {
        let (_, times, has_former_id) = import_rooms(&log, &plugin, continues);
        assert_eq!((times, has_former_id), (expected.to_vec(), continues));
    }
}

#[test]
fn each_message_of_a_deleted_room_is_reported_once() {
    let plugin = [
        ("gone", "ann", 201, "logged"),
        ("gone", "ann", 300, "unlogged"),
    ];
    let (report, times, _) = import_rooms(&[("9", "ann", 200, "logged")], &plugin, false);
    assert!(times.is_empty());
    assert_reports(
        &report,
        &["3 messages: were sent in rooms that no longer exist"],
    );
}

#[test]
fn a_row_without_exactly_one_outcome_needs_a_decision() {
    for imported in 0..3 {
        let mut report = Report::default();
        report.read_row("ofuser");
        report.imported("ofuser", imported);
        report.check_balance();
        assert_eq!(report.is_undecided(), imported != 1);
    }
}

/// Every combination of the values, which are given as `column=one|other`.
fn combinations(columns: &str) -> (String, String) {
    let (names, values): (Vec<_>, Vec<_>) = columns
        .split(';')
        .map(|one| one.split_once('=').unwrap())
        .unzip();
    let mut rows = vec![String::new()];
    for choices in values {
        rows = rows
            .iter()
            .flat_map(|row| choices.split('|').map(move |one| format!("{row}\t{one}")))
            .collect();
    }
    (
        names.join(", "),
        Vec::from_iter(rows.iter().map(|row| &row[1..])).join("\n"),
    )
}

#[test]
fn valid_damaged_and_orphaned_rows_add_up_in_every_table_and_part() {
    let (user, jid) = (
        "username=ann|Ann|gone|a b",
        "jid=ann@example.org|Ann@example.org|@",
    );
    let node = "serviceid=pubsub|ann@example.org|gone@example.org;nodeid=|news";
    let tables = [
("ofuserprop", format!("{user};name=|a")),
("ofuserscram", format!("{user};mechanism=SCRAM-SHA-1|other")),
("ofuserflag", format!("{user};name=lockout|other;endtime=0|1;starttime=0|9999999999999")),
("ofpresence", format!("{user};offlinedate=0|1")),
("ofprivacylist", format!("{user};name=|a;list=<list/>|<")),
("ofvcard", format!("{user}|lobby@conference.example.org|a@b;vcard=<vCard/>|<")),
("ofprivate", format!("{user};privatedata=<a xmlns='b'/>|<a/>")),
("ofroster", format!("rosterid=1|2;{user};{jid};sub=-1|0|1;recv=0|1")),
("ofrostergroups", "rosterid=1|9|;rank=0|1;groupname=|a".into()),
("ofgroup", "description=a;groupname=sales|".into()),
("ofgroupuser", format!("groupname=sales||gone;{user};administrator=0|1")),
("ofgroupprop", "groupname=sales||gone;name=a|sharedRoster.groupList".into()),
("ofmucmember", format!("roomid=1|9;{jid}")),
("ofmucroomretiree", "serviceid=1;name=old|a b".into()),
("ofmucserviceprop", "serviceid=1|2;name=create.anyone|a".into()),
("ofbookmark", "bookmarkid=1|2;bookmarktype=url|group_chat;bookmarkvalue=a@b.example|a".into()),
("ofbookmarkperm", "bookmarkid=1|9;bookmarktype=0|1;name=ann|sales".into()),
("ofbookmarkprop", "bookmarkid=1|9;name=autojoin|a;propvalue=true|false".into()),
("ofpfrules", "rulef=Drop|a;sourcetype=Any|User;desttype=Any".into()),
("ofextcomponentconf", "subdomain=irc;permission=allowed|blocked;secret=|a".into()),
("ofremoteserverconf", "xmppdomain=b.example|@;permission=allowed".into()),
("ofpubsubnode", format!("{node};leaf=1")),
("ofpubsubaffiliation", format!("{node}|gone;{jid};affiliation=owner|none")),
("ofpubsubsubscription", format!("{node}|gone;{jid};state=subscribed|none")),
("ofpubsubitem", format!("{node}|gone;id=|1|current;payload=<a xmlns='b'/>|<a/>|<")),
("ofmessagearchive", "fromjid=example.org|@;tojid=ann@example.org|gone@conference.example.org;sentdate=0|4;body=|waits".into()),
];
    let texts = tables.map(|(table, columns)| {
        let (names, rows) = combinations(&columns);
        (table, format!("{names}\n{rows}"))
    });
    let file = write_dump(
        &texts
            .each_ref()
            .map(|(table, text)| (*table, text.as_str())),
    );
    let report = |without: &[Part]| {
        let options = Options {
            parts: Parts::new(&[], without),
            ..Options::default()
        };
        Dump::read(file.path(), options, &|file| Box::new(file))
            .unwrap()
            .report
    };
    for (part, _) in Part::ALL {
        assert_balanced(&report(&[part]));
    }
    assert_balanced(&report(&[]));
    assert_reports(
        &report(&[]).to_string(),
        &[
            "16 ofmessagearchive: 0 imported, 1 duplicate, 15 skipped",
            "3 ofoffline: 1 imported, 2 skipped",
        ],
    );
    assert_reports(
        &report(&[Part::Messages]).to_string(),
        &["3 ofoffline: 0 imported, 3 excluded"],
    );
}

#[test]
fn defaults_and_the_archive_policy_are_warnings() {
    let (chats, rooms) = (
        "conversation.messageArchiving",
        "conversation.roomArchiving",
    );
    for (more, expected) in [
        (("ofversion", "other\t1"), vec![chats]),
        (("ofversion", "monitoring\t9"), vec![rooms, chats]),
        (("ofversion", "monitoring\t10"), vec![rooms]),
        (
            ("ofversion", "packetfilter\t2"),
            vec!["automatic rules of the Packet Filter plugin", chats],
        ),
        (
            ("ofproperty", "conversation.messageArchiving\tfalse"),
            vec![],
        ),
    ] {
        let file = write_dump(&[more]);
        let dump = Dump::read(file.path(), Options::default(), &|file| Box::new(file)).unwrap();
        let report = dump.report.to_json();
        assert!(!dump.report.is_undecided(), "{report}");
        let notes = report["notTakenOver"].as_array().unwrap().iter();
        let notes = notes.filter(|note| note["warning"] == true);
        assert_eq!(
            Vec::from_iter(notes.map(|note| note["what"][0].as_str().unwrap())),
            expected
        );
    }
}

#[test]
fn a_restriction_that_the_cluster_has_is_not_reported() {
    let search = "plugin.search.groupOnly";
    let row = format!("{search}\ttrue");
    let file = write_dump(&[("ofversion", "monitoring\t10"), ("ofproperty", &row)]);
    let mut dump = Dump::read(file.path(), Options::default(), &|file| Box::new(file)).unwrap();
    for is_set in [false, true] {
        let value = |key: &str| {
            [search, "conversation.recordAll"]
                .contains(&key)
                .then(|| is_set.to_string())
        };
        dump.report.apply_remedies(value);
        assert_eq!(dump.report.is_undecided(), !is_set);
        assert_eq!(dump.report.warnings().is_some(), !is_set);
    }
}

#[test]
fn group_names_resolve_by_the_collation_of_the_source() {
    for (header, column, table, members) in [
        ("MySQL", "", "", 3),
        ("MySQL", "", "COLLATE=utf8mb4_0900_as_ci", 2),
        (
            "MySQL",
            "COLLATE utf8mb4_bin",
            "COLLATE=utf8mb4_general_ci",
            1,
        ),
        ("[dbo].", "", "", 2),
        ("PostgreSQL database", "", "", 1),
    ] {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        writeln!(file, "-- {header}\n\
             CREATE TABLE ofGroup (groupName varchar(50) {column}, description text) {table};\n\
             INSERT INTO ofGroup VALUES ('Élèves', ''), ('A', ''), ('a', '');\n\
             INSERT INTO ofProperty (name, propValue) VALUES ('xmpp.domain', 'example.org');\n\
             INSERT INTO ofGroupUser (groupName, username) VALUES ('Élèves', 'a'), ('élèves', 'b'), ('eleves', 'c');\n\
             INSERT INTO ofPfRules (rulef, sourcetype, fromjid, desttype) VALUES ('Drop', 'Group', 'élèves', 'Any');\n\
             INSERT INTO ofBookmark (bookmarkID, bookmarkType, bookmarkValue) VALUES (1, 'group_chat', 'a@b.example');\n\
             INSERT INTO ofBookmarkPerm (bookmarkID, bookmarkType, name) VALUES (1, 1, 'élèves');").unwrap();
        let dump = Dump::read(file.path(), Options::default(), &|file| Box::new(file)).unwrap();
        let report = dump.report.to_string();
        assert_reports(
            &report,
            &[
                &format!("3 ofgroupuser: {members} imported"),
                "A and a: are separate groups",
            ],
        );
        for note in ["its group does not exist", "there is no such group"] {
            assert_eq!(report.contains(note), members == 1, "{report}");
        }
    }
}

/// Properties that the AES class of Openfire 4.9.2 has encrypted with [`OWN_KEY`], and no IV.
const ENCRYPTED: [(&str, &str); 7] = [
    ("passwordKey", "ds3Z3vTjTqn6cWunYzsbAg=="),
    ("admin.authorizedUsernames", "zM3rE6SvaSP6tOYsIdhlpg=="),
    ("ldap.host", EXAMPLE_ORG),
    ("ldap.adminDN", EXAMPLE_ORG),
    ("ldap.adminPassword", EXAMPLE_ORG),
    ("xmpp.component.defaultSecret", EXAMPLE_ORG),
    ("xmpp.muc.masterkey", EXAMPLE_ORG),
];
const EXAMPLE_ORG: &str = "n5TbwQ3+pABvwWQ3ptRbTg==";
const OWN_KEY: &str = "shWwUYemJUfpg8LFe6PBp0Wrydu1lbF/n5XCOUR9z0w=";

/// Reads a dump with the [`ENCRYPTED`] properties, and a `security.xml` that lists them.
fn read_encrypted(key: &str) -> (Report, String) {
    let rows = ENCRYPTED.map(|(name, value)| format!("{name}\t{value}"));
    let file = write_dump(&[
        ("ofproperty", &rows.join("\n")),
        ("ofproperty", "provider.user.className\tLdapUserProvider"),
        ("ofextcomponentconf", "subdomain, permission\nbot\tallowed"),
    ]);

    let names = ENCRYPTED
        .map(|(name, _)| format!("<name>{name}</name>"))
        .concat();
    let security = format!(
        "<security><encrypt><algorithm>AES</algorithm><key><current>{key}</current></key><property>{names}</property></encrypt></security>"
    );
    let options = Options {
        security: Some(SecurityFile::parse(&security).unwrap()),
        ..Options::default()
    };
    let (report, lines) = read_file(&file, options);
    let lines = serde_json::to_string(&lines).unwrap();
    assert!(!lines.contains(EXAMPLE_ORG), "{lines}");
    (report, lines)
}

#[test]
fn every_step_sees_encrypted_properties_in_clear_text() {
    let (report, lines) = read_encrypted(OWN_KEY);
    let report = report.to_string();
    assert!(!report.contains("decrypted"), "{report}");
    assert!(!report.contains("without a secret"), "{report}");
    assert_reports(&lines, &[r#""ldap.adminDN","value":"example.org""#]);
}

#[test]
fn each_property_that_cannot_be_decrypted_is_named_until_it_is_set() {
    let (mut report, lines) = read_encrypted("");
    assert!(!lines.contains("ldap.admin"), "{lines}");
    let cause = "cannot be decrypted with the algorithm and key in this security.xml";
    let decisions = report.to_decide().unwrap().to_string();
    let all = format!(
        "admin.authorizedUsernames, ldap.adminDN, ldap.adminPassword, ldap.host, passwordKey, xmpp.component.defaultSecret: {cause}"
    );
    assert_reports(&decisions, &[&all]);
    assert!(!decisions.contains("is not in the dump"), "{decisions}");
    assert_reports(
        &report.to_string(),
        &[&format!("xmpp.muc.masterkey: {cause}")],
    );

    report.apply_remedies(|key| (key == "ldap.adminPassword").then(|| "set".to_owned()));
    let decisions = report.to_decide().unwrap().to_string();
    assert_reports(&decisions, &["ldap.adminDN, ldap.host"]);
}

#[test]
fn schema_42_and_its_tokens_belong_to_openfire_5_2() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    let dump = write_dump(&[("offasttoken", "username, mechanism\nann\tHT-SHA-256-NONE")]);
    let dump = std::fs::read_to_string(dump.path()).unwrap();
    let dump = dump.replace("openfire\t38", "openfire\t42");
    file.write_all(dump.as_bytes()).unwrap();

    let (report, _) = read_file(&file, Options::default());
    let texts = [
        "Openfire 5.2 (schema 42)",
        "offasttoken (1 rows): login tokens",
    ];
    assert_reports(&report.to_string(), &texts);
}
