#![allow(clippy::unwrap_used, clippy::panic)]

mod elements;
mod errors;
mod headers;
mod hostile;
mod reading;

use super::*;
use crate::ns;

const HEADER: &str = "<?xml version='1.0'?><stream:stream to='example.org' version='1.0' \
    xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>";

/// Everything parsed from a client, and the error that ended the stream, if any. Consecutive
/// keepalives are merged.
type Parsed = (Vec<Received>, Option<StreamCondition>);

/// Feeds chunks to a reader, one after the other.
fn parse_chunks<'p>(chunks: impl IntoIterator<Item = &'p [u8]>, limits: &Limits) -> Parsed {
    let mut reader = Reader::new(limits);
    let mut parsed = Vec::new();
    for mut chunk in chunks {
        loop {
            match reader.read(&mut chunk) {
                Ok(Some(Received::KeepAlive)) if parsed.last() == Some(&Received::KeepAlive) => {}
                Ok(Some(received)) => parsed.push(received),
                Ok(None) => break,
                Err(error) => return (parsed, Some(error.condition)),
            }
        }
        assert!(chunk.is_empty(), "{} bytes were not read", chunk.len());
    }
    (parsed, None)
}

/// Parses `text` after a valid header.
fn parse_stanzas(text: &str) -> Parsed {
    let (mut parsed, error) =
        parse_chunks([HEADER.as_bytes(), text.as_bytes()], &Limits::AFTER_LOGIN);
    assert!(matches!(parsed.remove(0), Received::Header(_)));
    (parsed, error)
}

/// Parses `text` as a single stanza.
fn element(text: &str) -> Element {
    match parse_stanzas(text) {
        (parsed, None) if parsed.len() == 1 => match parsed.into_iter().next() {
            Some(Received::Stanza(element)) => element,
            other => panic!("{other:?}"),
        },
        other => panic!("{other:?}"),
    }
}

fn written(element: &Element, transport: Transport) -> String {
    let mut text = String::new();
    element.write(transport, &mut text);
    text
}
