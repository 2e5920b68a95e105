//! The reader gives the same result however the input is split.

use proptest::prelude::*;

use super::*;

const SESSION: &str = "\n<message to='bob@example.org' xml:lang='en'><body>caf\u{e9} &amp; \
    &#x1F600; <![CDATA[<b>]]></body></message> \r\n <iq type='get' id='1'><ping xmlns='urn:xmpp:ping'/>\
    </iq><x:a xmlns:x='urn:x' x:b='c'/></stream:stream>";

fn session() -> String {
    HEADER.to_owned() + SESSION
}

#[test]
fn a_stream_is_header_stanzas_and_end() {
    let (parsed, error) = parse_chunks([session().as_bytes()], &Limits::AFTER_LOGIN);
    assert_eq!(error, None);
    let [header, first, message, keepalive, iq, other, end] = &parsed[..] else {
        panic!("{parsed:?}")
    };
    assert!(
        matches!(header, Received::Header(header) if header.to.as_deref() == Some("example.org"))
    );
    assert_eq!(
        [first, keepalive, end],
        [&Received::KeepAlive, &Received::KeepAlive, &Received::End]
    );
    let Received::Stanza(message) = message else {
        panic!("{message:?}")
    };
    assert!(message.is("message", ns::CLIENT));
    assert_eq!(message.lang(), Some("en"));
    assert_eq!(
        message.child("body", ns::CLIENT).unwrap().text(),
        "caf\u{e9} & \u{1F600} <b>"
    );
    assert!(matches!(iq, Received::Stanza(iq) if iq.child("ping", "urn:xmpp:ping").is_some()));
    assert!(matches!(other, Received::Stanza(other) if other.attr_in("urn:x", "b") == Some("c")));
}

#[test]
fn a_split_at_any_byte_changes_nothing() {
    let session = session();
    let whole = parse_chunks([session.as_bytes()], &Limits::AFTER_LOGIN);
    for at in 0..session.len() {
        let (before, after) = session.as_bytes().split_at(at);
        assert_eq!(
            parse_chunks([before, after], &Limits::AFTER_LOGIN),
            whole,
            "cut at {at}"
        );
    }
    assert_eq!(
        parse_chunks(session.as_bytes().chunks(1), &Limits::AFTER_LOGIN),
        whole
    );
}

#[test]
fn what_follows_a_stanza_stays_unread() {
    let mut reader = Reader::new(&Limits::BEFORE_LOGIN);
    let text = HEADER.to_owned() + "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/><auth/>";
    let mut input = text.as_bytes();
    reader.read(&mut input).unwrap().unwrap();
    let starttls = reader.read(&mut input).unwrap().unwrap();
    assert!(matches!(starttls, Received::Stanza(element) if element.is("starttls", ns::TLS)));
    assert_eq!(input, b"<auth/>");
}

#[test]
fn white_space_is_a_keepalive_only_between_stanzas() {
    assert_eq!(parse_stanzas("   "), (vec![Received::KeepAlive], None));
    assert_eq!(element("<a> </a>").text(), " ");
    let before_header = format!("\r\n {HEADER}");
    assert_eq!(
        parse_chunks([before_header.as_bytes()], &Limits::BEFORE_LOGIN)
            .0
            .len(),
        1
    );
}

#[test]
fn nothing_is_read_after_the_end() {
    let (parsed, error) = parse_stanzas("</stream:stream><a/>garbage");
    assert_eq!((parsed, error), (vec![Received::End], None));
}

#[test]
fn limits_can_change_mid_stream() {
    let mut reader = Reader::new(&Limits::BEFORE_LOGIN);
    assert!(reader.read(&mut HEADER.as_bytes()).unwrap().is_some());
    reader.relax(&Limits::AFTER_LOGIN);
    for _ in 0..2 {
        let long = format!("<message><body>{}</body></message>", "x".repeat(100_000));
        let read = reader.read(&mut long.as_bytes()).unwrap();
        assert_eq!(read, Some(Received::Stanza(element(&long))));
    }
}

#[test]
fn an_idle_reader_is_small() {
    let mut reader = Reader::new(&Limits::AFTER_LOGIN);
    let text = session().replace("</stream:stream>", "");
    let mut input = text.as_bytes();
    while reader.read(&mut input).unwrap().is_some() {}
    assert!(size_of::<Reader>() <= 640, "{}", size_of::<Reader>());
}

#[test]
fn a_websocket_message_is_one_element() {
    let read = |text: &str| websocket::read(text.as_bytes(), &Limits::AFTER_LOGIN);
    let open = "<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='example.org' version='1.0'/>";
    assert!(matches!(read(open), Ok(Received::Header(_))));
    assert_eq!(read(Transport::WebSocket.end()), Ok(Received::End));
    let message = "<message xmlns='jabber:client'><body>hi</body></message>";
    let Ok(Received::Stanza(read_back)) = read(message) else {
        panic!()
    };
    assert_eq!(read_back, element("<message><body>hi</body></message>"));
    for (text, condition) in [
        ("", StreamCondition::BadFormat),
        (" <a/>", StreamCondition::BadFormat),
        ("<a/><b/>", StreamCondition::NotWellFormed),
        ("<a/>b", StreamCondition::NotWellFormed),
        ("<a>", StreamCondition::NotWellFormed),
        ("<a", StreamCondition::NotWellFormed),
        ("<stream:features/>", StreamCondition::NotWellFormed),
    ] {
        assert_eq!(
            read(text).map_err(|error| error.condition),
            Err(condition),
            "{text}"
        );
    }
}

/// Valid and invalid XML fragments in random order.
fn soup() -> impl Strategy<Value = Vec<u8>> {
    let chunks = [
        "<a>",
        "</a>",
        "<a/>",
        "<b c='d'>",
        "</b>",
        "<x:y xmlns:x='u' x:z=\"'\"/>",
        "text",
        " ",
        "\r",
        "\n",
        "&amp;",
        "&#9;",
        "&#0;",
        "&lt",
        ";",
        "]]>",
        "]",
        "<![CDATA[",
        "<!--",
        "-->",
        "<?xml version='1.0'?>",
        "<!DOCTYPE a>",
        "\u{e9}",
        "\u{1F600}",
        "<",
        ">",
        "'",
        "=",
        "</stream:stream>",
        " xmlns='v'",
    ];
    let chunk = prop_oneof![
        20 => prop::sample::select(chunks.to_vec()).prop_map(|chunk| chunk.as_bytes().to_vec()),
        1 => prop::collection::vec(any::<u8>(), 1..3),
    ];
    prop::collection::vec(chunk, 0..12).prop_map(|chunks| chunks.concat())
}

/// Limits that a few bytes are enough to reach.
const TIGHT: Limits = Limits {
    stream_bytes: 260,
    stanza_bytes: 160,
    depth: 3,
    attributes: 5,
    prefixes: 3,
    nodes: 12,
    token_bytes: 33,
    comments: false,
};

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(2000) })]

    #[test]
    fn arbitrary_splits_change_nothing(soup in soup(), cuts in prop::collection::vec(1..20_usize, 1..8), tight: bool) {
        let text = [HEADER.as_bytes(), &soup].concat();
        let limits = if tight { TIGHT } else { Limits::AFTER_LOGIN };
        let mut rest = &text[..];
        let mut sizes = cuts.iter().cycle();
        let chunks = std::iter::from_fn(|| {
            let size = rest.len().min(*sizes.next()?);
            let (chunk, later) = rest.split_at(size);
            rest = later;
            (size > 0).then_some(chunk)
        });
        prop_assert_eq!(parse_chunks(chunks.collect::<Vec<_>>(), &limits), parse_chunks([&text[..]], &limits));
    }
}
