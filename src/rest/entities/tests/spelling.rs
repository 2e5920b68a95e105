//! Names in another letter case, misspelt names, and the unknown names that real clients send.

use std::collections::BTreeSet;
use std::fmt::Debug;

use serde_json::{Value, json};

use crate::entities::*;

/// A value with every field of the schema, at every depth. Its only word besides the names is `true`.
fn sample(schema: &Value) -> Value {
    if let Some(reference) = schema["$ref"].as_str() {
        let is_meant = |(name, _): &(&str, Value)| reference.rsplit('/').next() == Some(name);
        return sample(&schemas().into_iter().find(is_meant).expect("a schema").1);
    }

    match schema["type"].as_str() {
        Some("object") => {
            let fields = schema["properties"].as_object().expect("fields").iter();
            Value::Object(
                fields
                    .map(|(name, field)| (name.clone(), sample(field)))
                    .collect(),
            )
        }
        Some("array") => json!([sample(&schema["items"])]),
        Some("boolean") => json!(true),
        Some("integer") => json!(7),
        _ => json!("7"),
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric())
}

fn with_word_replaced(text: &str, old: &str, new: &str) -> String {
    let pieces = text.split_inclusive(|c: char| !c.is_ascii_alphanumeric());
    let replace = |piece: &str| match words(piece).next() == Some(old) {
        true => piece.replacen(old, new, 1),
        false => piece.to_owned(),
    };
    pieces.map(replace).collect()
}

fn read<E: Readable>(body: &str) -> Result<Option<E>, String> {
    let format = format_of(body.as_bytes());
    E::decode(body.as_bytes(), format, &Limits::default()).map_err(|error| error.message)
}

fn try_each_name<E: Entity + Readable + PartialEq + Debug>() {
    let full = read::<E>(&sample(&E::schema()).to_string());
    let full = full.expect("a valid sample").expect("a body");

    for format in [Format::Json, Format::Xml] {
        let text = String::from_utf8(encode(&full, format)).expect("UTF-8");
        let body = text.rsplit("?>").next().expect("a body");
        let is_name = |word: &&str| word.starts_with(char::is_alphabetic) && *word != "true";
        let names = BTreeSet::from_iter(words(body).filter(is_name));
        assert!(names.len() >= E::FIELD_SPECS.len(), "{body}");

        for name in names {
            let in_capitals = with_word_replaced(body, name, &name.to_uppercase());
            let found = read::<E>(&in_capitals).expect(&in_capitals);
            assert_eq!(found.as_ref(), Some(&full), "{in_capitals}");

            let misspelt = with_word_replaced(body, name, &format!("{}{name}", &name[..1]));
            let error = read::<E>(&misspelt).expect_err(&misspelt);
            assert!(error.contains(&format!("{name:?}")), "{error}: {misspelt}");
        }
    }
}

#[test]
fn every_name_is_read_in_any_case_and_suggested_for_its_misspelling() {
    try_each_name::<Admins>();
    try_each_name::<ChatRoom>();
    try_each_name::<ChatRooms>();
    try_each_name::<ChatService>();
    try_each_name::<Group>();
    try_each_name::<Invitation>();
    try_each_name::<Invitations>();
    try_each_name::<Members>();
    try_each_name::<Message>();
    try_each_name::<Outcasts>();
    try_each_name::<Owners>();
    try_each_name::<Property>();
    try_each_name::<RosterItem>();
    try_each_name::<User>();
    try_each_name::<UserGroups>();
    try_each_name::<Users>();
}

#[test]
fn legacy_shapes_are_read_in_any_case() {
    for (body, exact) in [
        (
            r#"{"Users":{"User":[{"UserName":"a"}]}}"#,
            r#"[{"username":"a"}]"#,
        ),
        (
            "<Users><User><Username>a</Username></User></Users>",
            r#"[{"username":"a"}]"#,
        ),
        (
            r#"{"Properties":{"Property":{"@Key":"k"}}}"#,
            r#"{"properties":[{"key":"k"}]}"#,
        ),
    ] {
        assert_eq!(read::<NewUsers>(body), read(exact), "{body}");
    }

    let group = r#"{"Group":{"isShared":true,"Members":[{"Member":"a"}]}}"#;
    assert_eq!(
        read::<Group>(group),
        read(r#"{"shared":true,"members":["a"]}"#)
    );
}

#[test]
fn two_spellings_must_agree() {
    for body in [
        r#"{"membersOnly":true,"membersonly":true}"#,
        "<chatRoom><MembersOnly>true</MembersOnly><membersOnly>true</membersOnly></chatRoom>",
    ] {
        assert_eq!(read::<ChatRoom>(body), read(r#"{"membersOnly":true}"#));
    }

    for body in [
        r#"{"membersOnly":false,"membersonly":true}"#,
        r#"{"Password":"secret","password":null}"#,
        r#"{"outcasts":{"outcast":"a","Outcast":"b"}}"#,
        "<chatRoom><outcasts/><Outcasts><outcast>a</outcast></Outcasts></chatRoom>",
    ] {
        let error = read::<ChatRoom>(body).expect_err(body);
        assert!(
            error.contains("send only one") && !error.contains("secret"),
            "{error}"
        );
    }
}

#[test]
fn a_name_that_is_shortened_or_in_the_wrong_place_is_refused() {
    for (body, meant) in [
        (
            r#"{"membersOnly":false,"members_only":true}"#,
            "membersOnly",
        ),
        (r#"{"public":false}"#, "publicRoom"),
        (r#"{"outcasts":{"outcast":"a","outcats":"b"}}"#, "outcast"),
        ("<chatRoom membersOnly='true'/>", "membersOnly"),
        ("<chatRoom><outcast>a</outcast></chatRoom>", "outcasts"),
        ("<chatRoom><outcasts>a</outcasts></chatRoom>", "outcast"),
        (
            "<chatRoom><outcasts><jid>a</jid></outcasts></chatRoom>",
            "outcast",
        ),
    ] {
        let error = read::<ChatRoom>(body).expect_err(body);
        assert!(error.contains(&format!("{meant:?}")), "{error}: {body}");
    }
}

#[test]
fn the_names_of_other_entities_and_of_applications_are_ignored() {
    fn ignores<E: Readable + Default + PartialEq + Debug>(root: &str, names: &str) {
        for name in names.split(' ') {
            let xml = format!("<{root} {name}='1'><{name}>1</{name}></{root}>");
            for body in [json!({ name: 1 }).to_string(), xml] {
                assert_eq!(read::<E>(&body), Ok(Some(E::default())), "{body}");
            }
        }
    }

    ignores::<RosterItem>("rosterItem", "id uid name username subscriptionStatus ask");
    ignores::<User>(
        "user",
        "id jid groups nickname locked online lastSeen creationDate plainPassword",
    );
    ignores::<Group>(
        "group",
        "id groupname displayName sharedWithGroups properties",
    );
    ignores::<ChatRoom>(
        "chatRoom",
        "id name servicename occupants participants retireOnDeletion",
    );
}
