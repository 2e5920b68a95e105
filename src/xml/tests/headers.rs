//! Stream headers and features.

use hearth_base::jid::{BareJid, Domain};

use super::*;

const STREAM: &str = "http://etherx.jabber.org/streams";

fn header(attributes: &str) -> Result<ClientHeader, StreamCondition> {
    let text = format!("<stream:stream {attributes}>");
    match parse_chunks([text.as_bytes()], &Limits::BEFORE_LOGIN) {
        (_, Some(condition)) => Err(condition),
        (parsed, None) => match parsed.into_iter().next() {
            Some(Received::Header(header)) => Ok(header),
            other => panic!("{other:?}"),
        },
    }
}

fn good(attributes: &str) -> Result<ClientHeader, StreamCondition> {
    header(&format!(
        "xmlns='jabber:client' xmlns:stream='{STREAM}' {attributes}"
    ))
}

#[test]
fn header_attributes_are_parsed() {
    let header =
        good("to='Example.org' from='Ann@example.org/x' version='1.0' xml:lang='de'").unwrap();
    assert_eq!(header.to.as_deref(), Some("example.org"));
    assert_eq!(header.from.as_deref(), Some("ann@example.org"));
    assert_eq!(header.language.as_deref(), Some("de"));
    assert_eq!(
        good("version='1.7'").unwrap(),
        ClientHeader {
            id: None,
            to: None,
            from: None,
            language: None
        }
    );
}

#[test]
fn a_wrong_header_gets_its_condition() {
    use StreamCondition::*;
    for (attributes, condition) in [
        ("", UnsupportedVersion),
        ("version='0.9'", UnsupportedVersion),
        ("version='x'", UnsupportedVersion),
        ("version='1.0' to='ann@example.org'", HostUnknown),
        ("version='1.0' to=''", HostUnknown),
        ("version='1.0' from='@'", InvalidFrom),
    ] {
        assert_eq!(good(attributes), Err(condition), "{attributes}");
    }
    let stream = format!("version='1.0' xmlns:stream='{STREAM}'");
    assert_eq!(
        header("version='1.0' xmlns='jabber:client'"),
        Err(NotWellFormed)
    );
    assert_eq!(
        header("version='1.0' xmlns='jabber:client' xmlns:stream='a'"),
        Err(InvalidNamespace)
    );
    assert_eq!(header(&stream), Err(InvalidNamespace));
    assert_eq!(
        header(&format!("{stream} xmlns='jabber:server'")),
        Err(InvalidNamespace)
    );
    for (text, condition) in [
        (
            "<stream xmlns='jabber:client' version='1.0'>",
            BadNamespacePrefix,
        ),
        (
            "<features xmlns='http://etherx.jabber.org/streams'>",
            BadFormat,
        ),
        ("<html>", InvalidNamespace),
    ] {
        assert_eq!(
            parse_chunks([text.as_bytes()], &Limits::BEFORE_LOGIN).1,
            Some(condition),
            "{text}"
        );
    }
}

/// The other form that RFC 6120 §4.8.3 allows.
#[test]
fn the_namespace_of_streams_can_be_the_default() {
    let text = format!("<stream xmlns='{STREAM}' version='1.0'><message xmlns='jabber:client'/>");
    let (parsed, error) = parse_chunks([text.as_bytes()], &Limits::AFTER_LOGIN);
    assert_eq!(error, None);
    assert!(matches!(&parsed[1], Received::Stanza(message) if message.is("message", ns::CLIENT)));
}

#[test]
fn the_server_responds_with_its_header() {
    let (from, to) = (
        Domain::parse("example.org").unwrap(),
        BareJid::parse("a'b@example.org"),
    );
    assert!(to.is_err());
    let to = BareJid::parse("ann@example.org").unwrap();
    let header = ServerHeader {
        from: &from,
        to: Some(to.as_str()),
        id: "<1>",
    };
    let (mut tcp, mut websocket) = (String::new(), String::new());
    header.write(Transport::Tcp, &mut tcp);
    header.write(Transport::WebSocket, &mut websocket);
    let attributes =
        "from='example.org' to='ann@example.org' id='&lt;1&gt;' version='1.0' xml:lang='en'";
    assert_eq!(
        tcp,
        format!(
            "<?xml version='1.0'?><stream:stream xmlns='jabber:client' xmlns:stream='{STREAM}' {attributes}>"
        )
    );
    assert_eq!(
        websocket,
        format!("<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' {attributes}/>")
    );
}

#[test]
fn each_negotiation_step_advertises_its_features() {
    assert_eq!(
        written(&before_tls(), Transport::Tcp),
        "<stream:features><starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'><required/></starttls></stream:features>"
    );
    assert_eq!(
        written(
            &before_login(["SCRAM-SHA-1", "PLAIN"], []),
            Transport::WebSocket
        ),
        "<stream:features xmlns:stream='http://etherx.jabber.org/streams'>\
         <mechanisms xmlns='urn:ietf:params:xml:ns:xmpp-sasl'><mechanism>SCRAM-SHA-1</mechanism>\
         <mechanism>PLAIN</mechanism></mechanisms></stream:features>"
    );
    assert_eq!(
        written(
            &before_login(["SCRAM-SHA-1-PLUS"], ["tls-exporter"]),
            Transport::Tcp
        ),
        "<stream:features><mechanisms xmlns='urn:ietf:params:xml:ns:xmpp-sasl'>\
         <mechanism>SCRAM-SHA-1-PLUS</mechanism></mechanisms>\
         <sasl-channel-binding xmlns='urn:xmpp:sasl-cb:0'><channel-binding type='tls-exporter'/>\
         </sasl-channel-binding></stream:features>"
    );
    assert_eq!(
        written(
            &after_login([Element::new("sm", "urn:xmpp:sm:3")]),
            Transport::Tcp
        ),
        "<stream:features><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/>\
         <session xmlns='urn:ietf:params:xml:ns:xmpp-session'><optional/></session>\
         <sm xmlns='urn:xmpp:sm:3'/></stream:features>"
    );
}
