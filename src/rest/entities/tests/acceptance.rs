//! Table-driven tests of which bodies the parsers accept and reject.
//!
//! `acceptance.txt` has one body per line, `J` for JSON and `X` for XML, followed by the parsed
//! result as JSON, or `400`. The same bodies were sent to Openfire; a `was` line records where its
//! response differed.

use super::{json, xml};
use crate::entities::*;

const CASES: &str = include_str!("acceptance.txt");

#[test]
fn each_body_is_read_as_expected_or_refused() {
    let lines = CASES
        .lines()
        .filter(|line| !line.starts_with('#') && !line.starts_with("   was"));
    let lines: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
    let mut wrong = Vec::new();
    for case in lines.chunks(2) {
        let [body, expected] = case else {
            panic!("a body without an expected result: {case:?}")
        };
        let found = outcome(body);
        if Some(found.as_str()) != expected.strip_prefix("   ") {
            wrong.push(format!("{body}\n   {found}"));
        }
    }
    assert_eq!(lines.len(), 2 * 119, "all cases are there");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn outcome(line: &str) -> String {
    let mut words = line.splitn(3, ' ');
    let mut word = || words.next().expect("a format, an entity and a body");
    match (word(), word(), word()) {
        (format, "User", body) => read::<User>(format, body),
        (format, "Users", body) => read::<Users>(format, body),
        (format, "UserGroups", body) => read::<UserGroups>(format, body),
        (format, "Group", body) => read::<Group>(format, body),
        (format, "RosterItem", body) => read::<RosterItem>(format, body),
        (format, "ChatService", body) => read::<ChatService>(format, body),
        (format, "ChatRoom", body) => read::<ChatRoom>(format, body),
        (format, "ChatRooms", body) => read::<ChatRooms>(format, body),
        (format, "Owners", body) => read::<Owners>(format, body),
        (format, "Members", body) => read::<Members>(format, body),
        (format, "Invitations", body) => read::<Invitations>(format, body),
        (format, "Property", body) => read::<Property>(format, body),
        (format, "Message", body) => read::<Message>(format, body),
        other => panic!("unknown entity: {other:?}"),
    }
}

fn read<E: Entity + Readable>(format: &str, body: &str) -> String {
    let found = if format == "X" {
        xml::<E>(body)
    } else {
        json::<E>(body)
    };
    match found {
        Ok(entity) => String::from_utf8(encode(&entity, Format::Json)).expect("UTF-8"),
        Err(_) => "400".to_owned(),
    }
}
