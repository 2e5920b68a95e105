#![allow(clippy::unwrap_used)]

use super::*;

#[test]
fn the_service_is_served_under_three_paths() {
    let cases = [
        (
            "/plugins/restapi/v1/userservice",
            Some(ServicePath::Current),
        ),
        (
            "/plugins/restapi/v1/userservice/",
            Some(ServicePath::Current),
        ),
        ("/plugins/restapi/userservice", Some(ServicePath::Alias)),
        ("/plugins/userService/userservice", Some(ServicePath::Alias)),
        ("/plugins/USERservice/userservice", Some(ServicePath::Alias)),
        ("/plugins/RESTAPI/userservice", None),
        ("/plugins/restapi/v1/users/userservice", None),
        ("/plugins/restapi/v1/userservice/x", None),
        ("/plugins/restapi/v1/xuserservice", None),
        ("/plugins/userservice", None),
        ("/userservice", None),
    ];
    for (path, expected) in cases {
        assert_eq!(ServicePath::of(path), expected, "{path}");
    }
}

#[test]
fn the_query_overrides_the_form_and_names_are_not_trimmed() {
    let raw = RawParameters::parse(
        "type=add&groups=,A,%20B+,,&type=delete&email",
        b"type=update&name=Ann+L%C3%A9e&item_jid=%zz",
        None,
    )
    .unwrap();

    let parameters = raw.typed().unwrap();

    assert_eq!(parameters.r#type, Some(parameters::Operation::Add));
    assert_eq!(parameters.name.as_deref(), Some("Ann L\u{e9}e"));
    assert_eq!(parameters.email.as_deref(), Some(""));
    assert_eq!(parameters.item_jid.as_deref(), Some("%zz"));
    assert_eq!(parameters.groups.0, Some(vec!["A".into(), " B ".into()]));
    assert_eq!(parameters.username, None);
}

#[test]
fn a_form_is_read_in_its_charset_or_refused() {
    let cases: [(&[u8], _, _); 9] = [
        (b"name=M%C3%BCller", None, Some("Müller")),
        (b"name=M%FCller", Some("ISO-8859-1"), Some("Müller")),
        (b"name=M\xFCller", Some("iso-8859-1"), Some("Müller")),
        (b"name=%C8%E2%E0%ED", Some("windows-1251"), Some("Иван")),
        (b"name=M%FCller", None, None),
        (b"name=M\xFCller", None, None),
        (b"name=M%FCller", Some("UTF-8"), None),
        (b"name=M%81ller", Some("cp850"), None),
        (b"name=Miller", Some("cp850"), Some("Miller")),
    ];

    for (form, charset, expected) in cases {
        let raw = RawParameters::parse("", form, charset);
        let name = raw.map(|raw| raw.typed().unwrap().name.unwrap());
        assert_eq!(name.as_deref(), expected, "{form:?} in {charset:?}");
    }
}

#[test]
fn replies_are_elements_with_escaped_names() {
    assert_eq!(
        Reply::groups(["A", "<B> & \u{1}\u{FFFF}C\r"].into_iter()).body,
        "<result><groupname>A</groupname><groupname>&lt;B&gt; &amp; C&#13;</groupname></result>"
    );
    assert_eq!(Reply::groups(std::iter::empty()).body, "<result></result>");
    assert_eq!(
        Reply::from(Code::NotAuthorised).body,
        "<error>RequestNotAuthorised</error>"
    );
}
