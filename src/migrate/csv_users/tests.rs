#![allow(clippy::unwrap_used)]

use encoding_rs::{SHIFT_JIS, WINDOWS_1251, WINDOWS_1252};

use super::*;

/// The username, name, email, password and groups of each row.
fn parsed(bytes: &[u8]) -> Vec<String> {
    let list = CsvUserList::read(bytes, None).unwrap();
    let line = |user: &CsvUser| {
        let text = |text: &Option<String>| text.clone().unwrap_or_default();
        let password = user
            .password
            .as_ref()
            .map(Secret::expose)
            .unwrap_or_default();
        let groups = user.groups.clone().unwrap_or_default().join("+");
        let (name, email) = (text(&user.name), text(&user.email));
        format!("{}/{name}/{email}/{password}/{groups}", user.username)
    };
    list.users.iter().map(line).collect()
}

const PLAIN: &str = "username,name,email,password,groups\nmira,Mira Hölt,m@x.org,,Night;Day\njo,\"Weiß, Jo\",,\" p \",\n";

#[test]
fn a_list_parses_the_same_in_every_encoding_and_layout() {
    let expected = ["mira/Mira Hölt/m@x.org//Night+Day", "jo/Weiß, Jo// p /"];
    let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| {
        text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>()
    };
    let excel = "sep=;\r\nGruppen;Gehalt;E-Mail;Vollständiger Name;Kennwort;Benutzername;\r\nNight|Day;5;m@x.org;Mira Hölt;;mira;\r\n;;;;;;\r\n;;;Weiß, Jo;\" p \";=\"jo\";\r\n";
    let titled = format!("Staff of 2026\n\n{PLAIN}\n,,,,\n");
    for bytes in [
        PLAIN.into(),
        format!("\u{feff}{PLAIN}").into(),
        PLAIN.replace('\n', "\r").into(),
        titled.into(),
        utf16(&format!("\u{feff}{PLAIN}"), u16::to_le_bytes),
        utf16(&format!("\u{feff}{PLAIN}"), u16::to_be_bytes),
        utf16(PLAIN, u16::to_le_bytes),
        utf16(PLAIN, u16::to_be_bytes),
        WINDOWS_1252.encode(PLAIN).0.into_owned(),
        WINDOWS_1252.encode(excel).0.into_owned(),
        excel.into(),
    ] {
        assert_eq!(
            parsed(&bytes),
            expected,
            "{}",
            String::from_utf8_lossy(&bytes)
        );
    }
}

#[test]
fn a_legacy_encoding_is_guessed_with_a_warning() {
    let western = "Søren,Åsa,François,Müller,Muñoz,Hélène,Loïc,Inês,Þóra";
    let single_rows = western.split(',').map(|name| (WINDOWS_1252, name));
    for (encoding, names) in single_rows.chain([
        (WINDOWS_1252, western),
        (WINDOWS_1251, "Иван Петров,Анна Смирнова"),
        (SHIFT_JIS, "佐藤 花子,田中 さくら,山田 太郎"),
    ]) {
        let rows = names.split(',').enumerate();
        let rows: Vec<String> = rows.map(|(n, name)| format!("u{n},{name}")).collect();
        let text = format!("username,name\r\n{}\r\n", rows.join("\r\n"));

        let list = CsvUserList::read(&encoding.encode(&text).0, None).unwrap();
        let read: Vec<&str> = list
            .users
            .iter()
            .filter_map(|user| user.name.as_deref())
            .collect();
        assert_eq!(read.join(","), names);
        assert!(list.warnings[0].contains("is a guess"), "{names}");
    }
}

#[test]
fn names_are_derived_from_the_available_columns() {
    assert_eq!(
        parsed(b"Name;Vorname;Mail\nHolt;Mira;Mira.H@x.org\n"),
        ["Mira.H/Mira Holt/Mira.H@x.org//"]
    );
    assert_eq!(parsed(b"LOGIN\tSurname\nmira\tHolt\n"), ["mira/Holt///"]);
    assert_eq!(parsed(b"username\nmira\njo"), ["mira////", "jo////"]);
}

#[test]
fn ambiguous_input_is_an_error() {
    let fails = |bytes: &[u8]| CsvUserList::read(bytes, None).unwrap_err();
    assert_eq!(fails(b"mira,Mira Holt\n"), CsvError::NoColumns);
    assert_eq!(
        fails(b"```csv\nuser,name\nmira,Mira\n```\n"),
        CsvError::CodeFence(4)
    );
    assert_eq!(fails(b""), CsvError::NoColumns);
    assert_eq!(fails(b"user,name\nmira,Holt, Mira\n"), CsvError::TooLong(2));
    assert_eq!(
        fails(b"user,name\nmira,\"Holt\nann,Lee\n"),
        CsvError::OpenQuote(2)
    );
    assert_eq!(
        fails(b"user,name\nmira,\"Mira\nHolt\"\n"),
        CsvError::LineBreak(2, "name".into())
    );
    assert_eq!(
        fails(
            "user,name\nmüller,M\n"
                .as_bytes()
                .iter()
                .copied()
                .chain(*b"j\xf6rg,J\n")
                .collect::<Vec<_>>()
                .as_slice()
        ),
        CsvError::MixedEncodings(3)
    );
}

#[test]
fn the_canonical_form_round_trips() {
    let list = CsvUserList::read(PLAIN.as_bytes(), None).unwrap();
    let written = CsvUserList::write(&list.users);
    assert_eq!(parsed(&written), parsed(PLAIN.as_bytes()));
    let lines = |bytes: &[u8]| {
        let users = CsvUserList::read(bytes, None).unwrap().users;
        users.iter().map(|user| user.line).collect::<Vec<_>>()
    };
    let sparse = b"Staff\r\n\r\nuser;name\r\nann;Ann\r\n\r\n;\r\nbob;\r\n";
    assert_eq!(lines(sparse), [4, 7]);
    let users = CsvUserList::read(sparse, None).unwrap().users;
    assert_eq!(lines(&CsvUserList::write(&users)), [4, 7]);
}
