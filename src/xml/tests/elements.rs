//! Elements round-trip through the parser and the writer without loss.

use proptest::prelude::*;

use super::*;

#[test]
fn a_stanza_is_forwarded_unchanged() {
    for text in [
        "<message to='b' unknown='1' xml:lang='en'><body>a</body></message>",
        "<message><x xmlns='jabber:x:oob'><url>http://a/?b&amp;c</url></x></message>",
        "<message xmlns:my='urn:my' my:tag='1'><my xmlns='urn:my' my:tag='2'/></message>",
        "<message><x xmlns='u' xmlns:xs='urn:xs'><v type='xs:string'>1</v></x></message>",
        "<message><x xmlns=''/><y xmlns='u'><z xmlns='jabber:client'/></y></message>",
        "<message>a<b/>c<b/> </message>",
        "<message a='&#9;&#10;&#13;&apos;&quot;'>\n\t&#13;</message>",
        "<a xmlns='urn:xmpp:sm:3' h='1'/>",
    ] {
        assert_eq!(
            written(&element(text), Transport::Tcp),
            text.replace("&quot;", "\"")
        );
    }
}

#[test]
fn prefixes_of_elements_become_declarations() {
    let read = element("<x:a xmlns:x='u' xmlns='v'><b/><x:c/></x:a>");
    assert_eq!(
        written(&read, Transport::Tcp),
        "<a xmlns='u' xmlns:x='u'><b xmlns='v'/><c/></a>"
    );
}

/// The server's own elements have the prefix `stream`. A client's may declare it, and differently.
#[test]
fn the_prefix_of_streams_is_declared_once() {
    for text in [
        "<error xmlns='http://etherx.jabber.org/streams' xmlns:stream='http://etherx.jabber.org/streams'/>",
        "<error xmlns='http://etherx.jabber.org/streams' xmlns:stream='u' stream:a='b'/>",
    ] {
        assert_eq!(written(&element(text), Transport::Tcp), text);
        assert_eq!(element(text).to_string(), text);
    }
}

/// The declaration is in the stream header, which other clients do not see.
#[test]
fn prefixes_of_the_stream_are_declared_again() {
    let header = HEADER.replace("xmlns=", "xmlns:my='urn:my' xmlns:ns1='urn:1' xmlns=");
    let text = "<message my:a='1' ns1:a='2'><b xmlns:ns3='u' my:a='3'/></message>";
    let (parsed, error) = parse_chunks([header.as_bytes(), text.as_bytes()], &Limits::AFTER_LOGIN);
    assert_eq!(error, None);
    let Received::Stanza(message) = &parsed[1] else {
        panic!("{parsed:?}")
    };
    let again = written(message, Transport::Tcp);
    assert_eq!(
        again,
        "<message xmlns:ns1='urn:my' ns1:a='1' xmlns:ns2='urn:1' ns2:a='2'>\
         <b xmlns:ns3='u' ns1:a='3'/></message>"
    );
    assert_eq!(element(&again).attr_in("urn:my", "a"), Some("1"));
}

#[test]
fn a_shadowed_prefix_is_not_used() {
    let text = "<a xmlns:p='u'><b xmlns:p='v' xmlns:q='u' q:c='1'/></a>";
    assert_eq!(written(&element(text), Transport::Tcp), text);
    let mut read = element("<a xmlns:p='u'><b xmlns:p='v' xmlns:q='u' q:c='1'/></a>");
    let Some(Node::Element(inner)) = read.nodes.first_mut() else {
        panic!()
    };
    inner.attributes.retain(|attribute| attribute.name != "q");
    let again = written(&read, Transport::Tcp);
    assert_eq!(
        again,
        "<a xmlns:p='u'><b xmlns:p='v' xmlns:ns1='u' ns1:c='1'/></a>"
    );
}

#[test]
fn elements_are_built_read_and_changed() {
    let mut iq = Element::new("iq", ns::CLIENT)
        .with_attr("type", "result")
        .with_optional_attr("id", None::<&str>)
        .with_child(Element::new("query", "u").with_text("a").with_text("b"))
        .with_children([Element::new("x", "v"), Element::new("y", "v")]);
    assert_eq!(iq.attr("id"), None);
    assert_eq!(iq.child("query", "u").unwrap().text(), "ab");
    iq.set_attr("type", "error");
    iq.retain_children(|child| child.name() != "x");
    iq.remove_attr("id");
    assert_eq!(
        iq.to_string(),
        "<iq xmlns='jabber:client' type='error'><query xmlns='u'>ab</query><y xmlns='v'/></iq>"
    );
    assert_eq!(
        Element::parse(iq.to_string().as_bytes(), &Limits::BEFORE_LOGIN)
            .map(|read| read.to_string()),
        Ok(iq.to_string())
    );
}

#[test]
fn stored_xml_may_exceed_client_limits_and_have_comments() {
    let photo = "A".repeat(300 * 1024);
    let stored = format!("<vCard xmlns='v'><!-- of a script --><PHOTO>{photo}</PHOTO></vCard>");
    let read = Element::parse(stored.as_bytes(), &Limits::stored(&stored)).unwrap();
    assert_eq!(read.child("PHOTO", "v").unwrap().text(), photo);
    assert!(Element::parse(stored.as_bytes(), &Limits::AFTER_LOGIN).is_err());
}

#[test]
fn text_cannot_become_markup() {
    let evil = "</body>&\u{0}\u{1b}\u{fffe}\u{ffff}\u{fffd}'\"]]>";
    let message = Element::new("message", ns::CLIENT)
        .with_attr("to", evil)
        .with_text(evil);
    assert_eq!(
        written(&message, Transport::Tcp),
        "<message to='&lt;/body&gt;&amp;\u{fffd}&apos;\"]]&gt;'>&lt;/body&gt;&amp;\u{fffd}'\"]]&gt;</message>"
    );
}

#[test]
fn a_serialised_stanza_is_addressed_per_recipient() {
    let stanza =
        element("<message type='chat' to='old@a' from='ann@a/b'><body>hi</body></message>");
    let text = StanzaText::new(stanza);
    let sent = |to, transport| {
        let mut out = String::new();
        text.write(to, transport, &mut out);
        out
    };
    let rest = "type='chat' from='ann@a/b'><body>hi</body></message>";
    assert_eq!(
        sent(Some("bob@a/'"), Transport::Tcp),
        format!("<message to='bob@a/&apos;' {rest}")
    );
    assert_eq!(
        sent(Some("eve@a"), Transport::WebSocket),
        format!("<message xmlns='jabber:client' to='eve@a' {rest}")
    );
    assert_eq!(sent(None, Transport::Tcp), format!("<message {rest}"));
    assert_eq!(text.size(), format!("<message {rest}").len());
    let ack = StanzaText::new(Element::new("r", "urn:xmpp:sm:3"));
    let mut out = String::new();
    ack.write(None, Transport::WebSocket, &mut out);
    assert_eq!(out, "<r xmlns='urn:xmpp:sm:3'/>");
}

fn any_element() -> impl Strategy<Value = Element> {
    let names = || prop::sample::select(vec!["a", "b", "c-d", "é"]);
    let spaces = || prop::sample::select(vec!["", ns::CLIENT, ns::STREAMS, "urn:u", "a&b'<"]);
    let legal = |c: &char| match c {
        '\t' | '\n' | '\r' => true,
        c => !matches!(c, '\0'..='\u{1f}' | '\u{fffe}' | '\u{ffff}'),
    };
    let character = move || {
        prop_oneof![proptest::char::range('\t', '~'), any::<char>()].prop_filter("XML", legal)
    };
    let text = move || prop::collection::vec(character(), 1..6).prop_map(String::from_iter);
    let attributes = prop::collection::vec((spaces(), names(), text()), 0..4);
    let leaf = (names(), spaces(), attributes).prop_map(|(name, space, attributes)| {
        let mut element = Element::new(name, space);
        for (space, name, value) in attributes {
            element.set_attr_in(space, name, value);
        }
        element
    });
    leaf.prop_recursive(4, 24, 4, move |inner| {
        (
            inner.clone(),
            prop::collection::vec((prop::option::of(text()), inner), 0..4),
        )
            .prop_map(|(mut element, nodes)| {
                for (text, child) in nodes {
                    element.nodes.extend(text.map(Node::Text));
                    element.push(child);
                }
                element
            })
    })
}

/// Without declarations of prefixes, which the writer adds.
fn plain(mut element: Element) -> Element {
    element
        .attributes
        .retain(|attribute| attribute.namespace != ns::XMLNS);
    let nodes = element.nodes.into_iter().map(|node| match node {
        Node::Element(child) => Node::Element(plain(child)),
        text => text,
    });
    element.nodes = nodes.collect();
    element
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn elements_round_trip(one in any_element()) {
        let text = written(&one, Transport::Tcp);
        let read = element(&text);
        prop_assert_eq!(plain(read.clone()), one.clone(), "{}", &text);
        prop_assert_eq!(written(&read, Transport::Tcp), text);
        let alone = Element::parse(one.to_string().as_bytes(), &Limits::AFTER_LOGIN);
        prop_assert_eq!(alone.map(plain), Ok(one));
    }
}
