//! Malicious input gets the stream error of RFC 6120 §4.9.3, over both TCP and WebSocket.

use StreamCondition::*;

use super::*;

/// The error that a stanza gets, which must be the same over both transports.
fn refused(stanza: impl AsRef<[u8]>) -> StreamCondition {
    let stanza = stanza.as_ref();
    let (_, over_tcp) = parse_chunks([HEADER.as_bytes(), stanza], &Limits::AFTER_LOGIN);
    let over_websocket = websocket::read(stanza, &Limits::AFTER_LOGIN);
    assert_eq!(
        over_websocket.map_err(|error| error.condition),
        Err(over_tcp.unwrap())
    );
    over_tcp.unwrap()
}

#[test]
fn restricted_xml_is_refused() {
    for stanza in [
        "<!DOCTYPE a [<!ENTITY lol 'lol'>]><a>&lol;</a>",
        "<a><!DOCTYPE a></a>",
        "<a><?php echo 1 ?></a>",
        "<a><?xml-stylesheet href='a'?></a>",
        "<a><!-- comment --></a>",
        "<a>&lol;</a>",
        "<a b='&lol;'/>",
    ] {
        assert_eq!(refused(stanza), RestrictedXml, "{stanza}");
    }
}

#[test]
fn broken_xml_is_refused() {
    for stanza in [
        "<a></b>",
        "<a b='1' b='2'/>",
        "<a xmlns='u' xmlns='v'/>",
        "<a x:b='1' y:b='2' xmlns:x='u' xmlns:y='u'/>",
        "<a b=c/>",
        "<a b/>",
        "<a b='<'/>",
        "<a>]]></a>",
        "<a>&#0;</a>",
        "<a>&#xFFFE;</a>",
        "<a>&#xD800;</a>",
        "<a>\u{0}</a>",
        "<a>\u{1b}[2J</a>",
        "<a>\u{ffff}</a>",
        "<a>&amp</a>",
        "<x:a/>",
        "<a><x:b xmlns:x='u'/><x:c/></a>",
        "<a x:b='c'/>",
        "<a:b:c xmlns:a='u'/>",
        "<a xmlns:x=''/>",
        "<a><?xml version='1.0'?></a>",
        "<1a/>",
        "< a/>",
    ] {
        let condition = refused(stanza);
        let second_declaration = stanza.contains("<?xml ");
        assert_eq!(
            condition,
            if second_declaration {
                RestrictedXml
            } else {
                NotWellFormed
            },
            "{stanza}"
        );
    }
}

/// An attribute in the `xmlns` namespace would become a declaration when the stanza is forwarded.
#[test]
fn declarations_cannot_be_smuggled() {
    assert_eq!(
        refused("<a xmlns:p='http://www.w3.org/2000/xmlns/' p:xmlns='b'/>"),
        NotWellFormed
    );
    assert_eq!(
        refused("<a xmlns='http://www.w3.org/2000/xmlns/'/>"),
        NotWellFormed
    );
    assert_eq!(refused("<a xmlns:xmlns='b'/>"), NotWellFormed);
    assert_eq!(refused("<a xmlns:xml='b'/>"), NotWellFormed);
    assert_eq!(
        refused("<a xmlns:b='http://www.w3.org/XML/1998/namespace'/>"),
        NotWellFormed
    );
}

#[test]
fn invalid_utf_8_is_refused() {
    let bad: [&[u8]; 5] = [
        b"\xff",
        b"\xc0\xaf",
        b"\xed\xa0\x80",
        b"\xf4\x90\x80\x80",
        b"\xe9 ",
    ];
    for bytes in bad {
        let contexts = [
            ["<a>", "</a>"],
            ["<a b='", "'/>"],
            ["<a", "/>"],
            ["<a ", "='b'/>"],
        ];
        for [before, after] in contexts {
            let stanza = [before.as_bytes(), bytes, after.as_bytes()].concat();
            assert_eq!(refused(&stanza), UnsupportedEncoding, "{before}{bytes:x?}");
        }
    }
    for (declaration, condition) in [
        (
            "<?xml version='1.0' encoding='ISO-8859-1'?>",
            UnsupportedEncoding,
        ),
        (
            "<?xml version='1.0' encoding='UTF-16'?>",
            UnsupportedEncoding,
        ),
        ("<?xml version='1.1'?>", RestrictedXml),
        (
            "<?xml version='1.0' encoding='utf-8' standalone='no'?>",
            RestrictedXml,
        ),
    ] {
        assert_eq!(
            parse_chunks([declaration.as_bytes()], &Limits::BEFORE_LOGIN).1,
            Some(condition)
        );
    }
}

#[test]
fn text_between_stanzas_is_refused() {
    for text in ["a", "<a/>b", "&#32;", "<![CDATA[a]]><a/>", " b"] {
        assert_eq!(parse_stanzas(text).1, Some(BadFormat), "{text}");
    }
}

#[test]
fn another_protocol_is_refused_at_its_first_byte() {
    for text in [
        "GET / HTTP/1.1\r\n",
        "\u{16}\u{3}\u{1}",
        "\u{feff}<a/>",
        "{}",
    ] {
        assert_eq!(
            parse_chunks([text.as_bytes()], &Limits::BEFORE_LOGIN),
            (vec![], Some(NotWellFormed))
        );
    }
}

/// CVE-2011-1753, CVE-2011-2205, CVE-2022-0217, CVE-2026-43507: little input, much memory or time.
#[test]
fn nothing_is_amplified() {
    let deep = "<a>".repeat(100_000);
    let wide = format!(
        "<a {}/>",
        (0..50_000).map(|n| format!("a{n}='' ")).collect::<String>()
    );
    let many = format!("<a>{}</a>", "<b/>".repeat(60_000));
    let prefixes = (0..5000)
        .map(|n| format!("xmlns:a{n}='u' "))
        .collect::<String>();
    let long_text = format!("<a>{}</a>", "b".repeat(10 << 20));
    let long_value = format!("<a b='{}'/>", "c".repeat(10 << 20));
    let long_name = "<".to_owned() + &"a".repeat(10 << 20);
    for stanza in [
        deep,
        wide,
        many,
        format!("<a {prefixes}/>"),
        long_text,
        long_value,
        long_name,
    ] {
        assert_eq!(refused(&stanza), PolicyViolation, "{}", &stanza[..20]);
        let (_, error) = parse_chunks(
            [HEADER.as_bytes(), stanza.as_bytes()],
            &Limits::BEFORE_LOGIN,
        );
        assert_eq!(error, Some(PolicyViolation));
    }
}

#[test]
fn limits_are_inclusive() {
    let limits = Limits {
        stanza_bytes: HEADER.len(),
        ..Limits::AFTER_LOGIN
    };
    let stanza = |size: usize| format!("<a>{}</a>", "b".repeat(size - 7));
    let error_for = |size| parse_chunks([HEADER.as_bytes(), stanza(size).as_bytes()], &limits).1;
    assert_eq!(
        (error_for(HEADER.len()), error_for(HEADER.len() + 1)),
        (None, Some(PolicyViolation))
    );
    let nested = |depth| "<a>".repeat(depth) + &"</a>".repeat(depth);
    assert_eq!(parse_stanzas(&nested(64)).1, None);
    assert_eq!(parse_stanzas(&nested(65)).1, Some(PolicyViolation));
}

#[test]
fn an_unauthenticated_stream_is_limited_in_size() {
    for chunk in [" ", "<a/>"] {
        let endless = std::iter::repeat_n(chunk.as_bytes(), 70_000);
        let (_, error) = parse_chunks(
            std::iter::once(HEADER.as_bytes()).chain(endless),
            &Limits::BEFORE_LOGIN,
        );
        assert_eq!(error, Some(PolicyViolation));
    }
}
