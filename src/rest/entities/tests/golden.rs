//! Golden-file tests: the serializers reproduce every file captured from Openfire, and the parsers
//! read those that clients can send.
//!
//! The files are named `<type>-<case>.<format>`: `null` is a list that was never set, `special` has
//! the characters that need escapes.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::fs;
use std::path::PathBuf;

use super::{golden_rooms, text, texts};
use crate::entities::*;

pub(crate) const SPECIAL: &str = "q\" a' <b> & é中 \u{1F600} tab\tnl\ncr\r end";

/// Checks values against files and remembers which files were used.
#[derive(Default)]
pub(crate) struct Goldens {
    seen: BTreeSet<String>,
}

impl Goldens {
    fn bytes(&mut self, stem: &str, extension: &str) -> Vec<u8> {
        let name = format!("{stem}.{extension}");
        let bytes = fs::read(folder().join(&name)).expect(&name);
        self.seen.insert(name);
        bytes
    }

    pub(crate) fn written<E: Entity>(&mut self, stem: &str, value: &E) {
        self.written_xml(stem, value);
        let json = self.bytes(stem, "json");
        assert_eq!(show(encode(value, Format::Json)), show(json), "{stem}.json");
    }

    pub(crate) fn written_xml<E: Entity>(&mut self, stem: &str, value: &E) {
        let xml = self.bytes(stem, "xml");
        assert_eq!(show(encode(value, Format::Xml)), show(xml), "{stem}.xml");
    }

    /// For lists that Hearth always writes: an unset one is written as empty in JSON too.
    pub(crate) fn never_null<E: Entity>(&mut self, stem: &str, value: &E) {
        self.written_xml(&format!("{stem}-null"), value);
        assert_eq!(self.bytes(&format!("{stem}-null"), "json"), b"{}");
        self.written(&format!("{stem}-empty"), value);
    }

    pub(crate) fn read<E: Entity + Readable + PartialEq + Debug>(&mut self, stem: &str, value: &E) {
        self.read_json(stem, value);
        let xml = self.bytes(stem, "xml");
        assert_eq!(
            E::from_xml(&xml, &Limits::default()).as_ref(),
            Ok(value),
            "{stem}.xml"
        );
    }

    pub(crate) fn read_json<E: Entity + Readable + PartialEq + Debug>(
        &mut self,
        stem: &str,
        value: &E,
    ) {
        self.written(stem, value);
        let json = self.bytes(stem, "json");
        let found = E::from_json(&json, &Limits::default()).expect(stem);
        assert_eq!(found.as_ref(), Some(value), "{stem}.json");
    }

    /// A list without wrapper: in XML an empty one reads as absent.
    pub(crate) fn read_list<E: Entity + Readable + PartialEq + Debug>(
        &mut self,
        stem: &str,
        empty: &E,
    ) {
        self.read(&format!("{stem}-null"), &E::default());
        let stem = format!("{stem}-empty");
        self.read_json(&stem, empty);
        let xml = self.bytes(&stem, "xml");
        assert_eq!(
            E::from_xml(&xml, &Limits::default()),
            Ok(E::default()),
            "{stem}.xml"
        );
    }
}

fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("entities/tests/golden")
}

fn show(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).expect("UTF-8")
}

#[test]
fn every_golden_file_is_written_and_read() {
    let mut goldens = Goldens::default();
    users(&mut goldens);
    groups(&mut goldens);
    rosters(&mut goldens);
    golden_rooms::all(&mut goldens);
    properties(&mut goldens);
    sessions(&mut goldens);
    messages(&mut goldens);
    audit(&mut goldens);
    nodes(&mut goldens);
    errors(&mut goldens);

    let files = fs::read_dir(folder()).expect("the directory of golden files");
    let names = files.map(|file| {
        file.expect("a file")
            .file_name()
            .into_string()
            .expect("a name")
    });
    let unused: Vec<String> = names.filter(|name| !goldens.seen.contains(name)).collect();
    assert_eq!(unused, Vec::<String>::new());
}

fn property(key: &str, value: Option<&'static str>) -> Property<'static> {
    Property {
        key: text(key),
        value: value.map(Cow::Borrowed),
    }
}

fn users(goldens: &mut Goldens) {
    let named = User {
        username: text("pat"),
        ..User::default()
    };
    let bare = User {
        name: text("Pat Doe"),
        email: text("pat@corp.example"),
        ..named.clone()
    };
    let one = User {
        properties: Some(UserProperties::Parsed(vec![property("desk", Some("4B"))])),
        ..bare.clone()
    };
    let full = User {
        password: Some("s3cr&t".into()),
        properties: Some(UserProperties::Parsed(vec![
            property("desk", Some("4B")),
            property("note", None),
            property("x", Some(SPECIAL)),
        ])),
        ..bare.clone()
    };
    goldens.read("UserEntity-empty", &User::default());
    goldens.read("UserEntity-nullname", &named);
    goldens.read("UserEntity-noprops", &bare);
    goldens.read(
        "UserEntity-emptyprops",
        &User {
            properties: Some(UserProperties::Parsed(vec![])),
            ..bare
        },
    );
    goldens.read("UserEntity-oneprop", &one);
    // Exception: not read back from XML, where a literal tab in an attribute reads as a space.
    goldens.read_json("UserEntity-full", &full);

    goldens.read_list(
        "UserEntities",
        &Users {
            users: Some(vec![]),
        },
    );
    goldens.read(
        "UserEntities-one",
        &Users {
            users: Some(vec![one.clone()]),
        },
    );
    goldens.read_json(
        "UserEntities-many",
        &Users {
            users: Some(vec![one, full]),
        },
    );

    goldens.read_list(
        "UserGroupsEntity",
        &UserGroups {
            groupnames: Some(vec![]),
        },
    );
    goldens.read(
        "UserGroupsEntity-one",
        &UserGroups {
            groupnames: texts(&["staff"]),
        },
    );
    goldens.read(
        "UserGroupsEntity-many",
        &UserGroups {
            groupnames: texts(&["staff", "r&d é"]),
        },
    );
}

fn groups(goldens: &mut Goldens) {
    let unset = Group {
        shared: Some(false),
        ..Group::default()
    };
    let named = Group {
        name: text("x"),
        ..Group::default()
    };
    let staff = Group {
        name: text("staff"),
        description: text("All staff"),
        ..unset.clone()
    };
    let full = Group {
        admins: texts(&["ann"]),
        members: texts(&["ann", "bo"]),
        shared: Some(true),
        ..staff.clone()
    };
    let lists = Group {
        admins: texts(&[]),
        members: texts(&[]),
        ..staff.clone()
    };
    goldens.read("GroupEntity-empty", &unset);
    goldens.read("GroupEntity-nullshared", &named);
    goldens.read("GroupEntity-nolists", &staff);
    goldens.read("GroupEntity-emptylists", &lists);
    goldens.read("GroupEntity-full", &full);

    goldens.never_null("GroupEntities", &Groups::default());
    goldens.written(
        "GroupEntities-one",
        &Groups {
            groups: vec![named.clone()],
        },
    );
    goldens.written(
        "GroupEntities-many",
        &Groups {
            groups: vec![full, named],
        },
    );
}

fn rosters(goldens: &mut Goldens) {
    let none = RosterItem {
        jid: text("bo@corp.example"),
        nickname: text("Bo"),
        subscription_type: 3,
        groups: None,
    };
    let one = RosterItem {
        groups: texts(&["Friends"]),
        ..none.clone()
    };
    let many = RosterItem {
        jid: text("cy@corp.example"),
        subscription_type: -1,
        groups: texts(&["A", "B"]),
        ..RosterItem::default()
    };
    goldens.read("RosterItemEntity-empty", &RosterItem::default());
    goldens.read("RosterItemEntity-nogroups", &none);
    goldens.read(
        "RosterItemEntity-emptygroups",
        &RosterItem {
            groups: texts(&[]),
            ..none
        },
    );
    goldens.read("RosterItemEntity-onegroup", &one);
    goldens.read("RosterItemEntity-many", &many);

    goldens.never_null("RosterEntities", &Roster::default());
    goldens.written(
        "RosterEntities-one",
        &Roster {
            items: vec![one.clone()],
        },
    );
    goldens.written(
        "RosterEntities-many",
        &Roster {
            items: vec![one, many],
        },
    );
}

fn properties(goldens: &mut Goldens) {
    goldens.read("SystemProperty-empty", &Property::default());
    goldens.read(
        "SystemProperty-nullvalue",
        &property("cache.widget.size", None),
    );
    goldens.read(
        "SystemProperty-emptyvalue",
        &property("cache.widget.size", Some("")),
    );
    goldens.read(
        "SystemProperty-full",
        &property("cache.widget.size", Some("128")),
    );
    // Exception: not read back from XML, where a literal tab in an attribute reads as a space.
    goldens.read_json(
        "SystemProperty-special",
        &property("odd.key é", Some(SPECIAL)),
    );

    let one = property("a.one", Some("1"));
    let many = vec![
        one.clone(),
        property("b.two", None),
        property("c.three", Some("")),
    ];
    goldens.never_null("SystemProperties", &Properties::default());
    goldens.written(
        "SystemProperties-one",
        &Properties {
            property: vec![one],
        },
    );
    goldens.written("SystemProperties-many", &Properties { property: many });
}

fn session(username: &str) -> Session {
    Session {
        session_id: Some(format!("{username}@corp.example/phone-7")),
        username: text(username),
        resource: text("phone-7"),
        node: text("Local"),
        session_status: text("Authenticated"),
        presence_status: text("Do Not Disturb"),
        presence_message: text("in a meeting"),
        priority: -5,
        host_address: text("192.0.2.44"),
        host_name: text("host44.corp.example"),
        creation_date: Some(Date(1_700_000_000_123)),
        last_action_date: Some(Date(1_700_000_000_000)),
        secure: true,
    }
}

fn sessions(goldens: &mut Goldens) {
    let silent = Session {
        presence_status: text("Online"),
        presence_message: None,
        priority: 0,
        secure: false,
        ..session("ann")
    };
    let special = Session {
        presence_message: text(SPECIAL),
        host_address: None,
        host_name: None,
        ..session("bé")
    };
    goldens.written("SessionEntity-empty", &Session::default());
    goldens.written("SessionEntity-full", &session("ann"));
    goldens.written("SessionEntity-nopresencemsg", &silent);
    goldens.written("SessionEntity-special", &special);

    let many = Sessions {
        sessions: vec![session("ann"), session("bo")],
    };
    goldens.never_null("SessionEntities", &Sessions::default());
    goldens.written(
        "SessionEntities-one",
        &Sessions {
            sessions: vec![session("ann")],
        },
    );
    goldens.written("SessionEntities-many", &many);

    let count = SessionsCount {
        cluster_sessions: 19,
        local_sessions: 7,
    };
    goldens.written("SessionsCount-empty", &SessionsCount::default());
    goldens.written("SessionsCount-full", &count);
}

fn messages(goldens: &mut Goldens) {
    goldens.read("MessageEntity-empty", &Message::default());
    goldens.read(
        "MessageEntity-full",
        &Message {
            body: text("Maintenance at 22:00"),
        },
    );
    goldens.read(
        "MessageEntity-special",
        &Message {
            body: text(SPECIAL),
        },
    );

    let unread = UnreadMessages {
        jid: text("pat@corp.example"),
        count: 12,
    };
    goldens.written("MsgArchiveEntity-empty", &UnreadMessages::default());
    goldens.written("MsgArchiveEntity-full", &unread);
}

fn audit(goldens: &mut Goldens) {
    let full = AuditEntry {
        details: text("name = Pat"),
        log_id: 118,
        node: text("of1.corp.example"),
        summary: text("created new user pat"),
        timestamp: 1_700_000_000,
        username: text("root"),
    };
    let brief = AuditEntry {
        details: None,
        log_id: 119,
        summary: text("deleted user pat"),
        timestamp: 1_700_000_001,
        ..full.clone()
    };
    let special = AuditEntry {
        details: text(SPECIAL),
        log_id: 120,
        node: text("n"),
        summary: text(SPECIAL),
        timestamp: 1_700_000_001,
        username: text("rööt"),
    };
    goldens.written("SecurityAuditLog-empty", &AuditEntry::default());
    goldens.written("SecurityAuditLog-full", &full);
    goldens.written("SecurityAuditLog-nodetails", &brief);
    goldens.written("SecurityAuditLog-special", &special);

    let many = vec![
        full.clone(),
        AuditEntry {
            node: text("n"),
            ..brief
        },
    ];
    goldens.never_null("SecurityAuditLogs", &AuditLog::default());
    goldens.written("SecurityAuditLogs-one", &AuditLog { logs: vec![full] });
    goldens.written("SecurityAuditLogs-many", &AuditLog { logs: many });
}

fn nodes(goldens: &mut Goldens) {
    let first = ClusterNode {
        host_name: text("of1.corp.example (192.0.2.1)"),
        joined_time: Some(Date(1_700_000_000_123)),
        node_id: text("0b8e7b1e-2f5b-4c0e-9d8f-7a1c2d3e4f50"),
        senior_member: true,
    };
    let second = ClusterNode {
        host_name: text("of2.corp.example (192.0.2.2)"),
        node_id: text("n2"),
        ..ClusterNode::default()
    };
    goldens.written("ClusterNodeEntity-empty", &ClusterNode::default());
    goldens.written("ClusterNodeEntity-full", &first);
    goldens.written("ClusterNodeEntity-notime", &second);
    goldens.never_null("ClusterNodeEntities", &ClusterNodes::default());
    goldens.written(
        "ClusterNodeEntities-one",
        &ClusterNodes {
            cluster_nodes: vec![first.clone()],
        },
    );
    let many = ClusterNodes {
        cluster_nodes: vec![first, second],
    };
    goldens.written("ClusterNodeEntities-many", &many);

    goldens.written("ClusteringEntity-empty", &Clustering::default());
    let status = text("Senior member");
    goldens.written("ClusteringEntity-full", &Clustering { status });
}

fn errors(goldens: &mut Goldens) {
    let kind = "RoomNotFoundException";
    let full = ErrorBody::new(kind, "Could not find the chat room", "den");
    let special = ErrorBody {
        resource: None,
        ..ErrorBody::new(kind, SPECIAL, "")
    };
    goldens.written("ErrorResponse-empty", &ErrorBody::default());
    goldens.written("ErrorResponse-full", &full);
    goldens.written(
        "ErrorResponse-emptyresource",
        &ErrorBody::new(kind, "m", ""),
    );
    goldens.written("ErrorResponse-special-nullresource", &special);
}
