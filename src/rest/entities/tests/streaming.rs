//! A list written item by item is the same bytes as the whole list at once.

use super::text;
use crate::entities::codec::json::JsonWriter;
use crate::entities::*;

fn streamed<L: List>(items: &[L::Item<'_>], format: Format) -> Vec<u8> {
    let mut writer = ListWriter::<L>::new(format);
    let mut bytes = Vec::new();
    for item in items {
        writer.item(item);
        bytes.extend(writer.take());
    }
    bytes.extend(writer.finish());
    bytes
}

#[test]
fn users_stream_to_the_same_bytes() {
    for length in [0, 1, 2, 7] {
        let user = |n: usize| User {
            username: Some(format!("user{n}").into()),
            ..User::default()
        };
        let users: Vec<User> = (0..length).map(user).collect();
        let whole = Users {
            users: Some(users.clone()),
        };
        for format in [Format::Xml, Format::Json] {
            assert_eq!(
                streamed::<Users>(&users, format),
                encode(&whole, format),
                "{length}"
            );
        }
    }
}

#[test]
fn json_escapes_are_found_at_every_offset() {
    let escapes = [
        ("\"", r#"\""#),
        ("\\", r"\\"),
        ("\0", r"\u0000"),
        ("\u{1F}", r"\u001F"),
        ("\u{1F600}", r"\uD83D\uDE00"),
    ];
    for (special, escaped) in escapes {
        for before in 0..20 {
            for after in 0..20 {
                let (before, after) = ("a".repeat(before), "b".repeat(after));
                let mut out = JsonWriter::default();
                out.string(&format!("{before}{special}{after}"));
                assert_eq!(out.as_str(), format!("\"{before}{escaped}{after}\""));
            }
        }
    }
}

#[test]
fn strings_and_singular_keys_stream_too() {
    let names = vec!["r&d".to_owned(), String::new()];
    let whole = UserGroups {
        groupnames: Some(names.clone()),
    };
    let room = ChatRoom {
        room_name: text("den"),
        ..ChatRoom::default()
    };
    let rooms = ChatRooms {
        chat_rooms: Some(vec![room.clone()]),
    };
    let property = Property {
        key: text("k"),
        value: None,
    };
    let properties = Properties {
        property: vec![property.clone()],
    };
    for format in [Format::Xml, Format::Json] {
        assert_eq!(
            streamed::<UserGroups>(&names, format),
            encode(&whole, format)
        );
        assert_eq!(
            streamed::<ChatRooms>(std::slice::from_ref(&room), format),
            encode(&rooms, format)
        );
        assert_eq!(
            streamed::<Properties>(std::slice::from_ref(&property), format),
            encode(&properties, format)
        );
    }
}
