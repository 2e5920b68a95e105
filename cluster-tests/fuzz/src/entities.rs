//! Fuzzes request bodies. Whatever parses must survive an encode and decode round trip.

use std::fmt::Debug;

use hearth_rest::entities::*;

macro_rules! each {
    ($check:ident($bytes:expr)) => {
        $check::<User>($bytes);
        $check::<Users>($bytes);
        $check::<UserGroups>($bytes);
        $check::<Group>($bytes);
        $check::<RosterItem>($bytes);
        $check::<ChatRoom>($bytes);
        $check::<ChatRooms>($bytes);
        $check::<ChatService>($bytes);
        $check::<Owners>($bytes);
        $check::<Admins>($bytes);
        $check::<Members>($bytes);
        $check::<Outcasts>($bytes);
        $check::<Invitation>($bytes);
        $check::<Invitations>($bytes);
        $check::<Property>($bytes);
        $check::<Message>($bytes);
    };
}

pub(crate) fn xml(bytes: &[u8]) {
    each!(from_xml(bytes));
    let _ = NewUsers::from_xml(bytes, &Limits::default());
}

pub(crate) fn json(bytes: &[u8]) {
    each!(from_json(bytes));
    let _ = NewUsers::from_json(bytes, &Limits::default());
}

/// Parsing an accepted vCard again does not change it.
pub(crate) fn vcard(bytes: &[u8]) {
    if let Ok(text) = hearth_rest::entities::vcard::read(bytes, &Limits::default()) {
        assert!(text.starts_with('<') && text.ends_with('>'));
        assert_eq!(
            hearth_rest::entities::vcard::read(text.as_bytes(), &Limits::default()),
            Ok(text)
        );
    }
}

fn from_xml<E: Entity + Readable + Debug>(bytes: &[u8]) {
    if let Ok(read) = E::from_xml(bytes, &Limits::default()) {
        assert_round_trip(&read);
    }
}

fn from_json<E: Entity + Readable + Debug>(bytes: &[u8]) {
    if let Ok(Some(read)) = E::from_json(bytes, &Limits::default()) {
        assert_round_trip(&read);
    }
}

/// Encodes, decodes and encodes a value again; both encodings must be equal. Secrets and characters
/// that a format cannot represent are lost in the first round.
fn assert_round_trip<E: Entity + Readable + Debug>(value: &E) {
    let generous = Limits {
        depth: 128,
        entries: 10_000_000,
    };
    for format in [Format::Xml, Format::Json] {
        let once = encode(value, format);
        let spaces = |bytes: &[u8]| {
            std::str::from_utf8(bytes)
                .expect("UTF-8 is written")
                .replace('\t', " ")
        };
        match E::decode(&once, format, &generous) {
            Ok(Some(again)) => assert_eq!(spaces(&encode(&again, format)), spaces(&once)),
            other => panic!("{other:?} from {}", spaces(&once)),
        }
    }
}
