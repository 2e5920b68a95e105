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
type Heard = (Vec<Received>, Option<StreamCondition>);

/// Feeds chunks to a reader, one after the other.
fn hear<'p>(pieces: impl IntoIterator<Item = &'p [u8]>, limits: &Limits) -> Heard {
    let mut reader = Reader::new(limits);
    let mut heard = Vec::new();
    for mut piece in pieces {
        loop {
            match reader.read(&mut piece) {
                Ok(Some(Received::KeepAlive)) if heard.last() == Some(&Received::KeepAlive) => {}
                Ok(Some(received)) => heard.push(received),
                Ok(None) => break,
                Err(error) => return (heard, Some(error.condition)),
            }
        }
        assert!(piece.is_empty(), "{} bytes were not read", piece.len());
    }
    (heard, None)
}

/// Parses `text` after a valid header.
fn hear_stanzas(text: &str) -> Heard {
    let (mut heard, error) = hear([HEADER.as_bytes(), text.as_bytes()], &Limits::AFTER_LOGIN);
    assert!(matches!(heard.remove(0), Received::Header(_)));
    (heard, error)
}

/// Parses `text` as a single stanza.
fn element(text: &str) -> Element {
    match hear_stanzas(text) {
        (heard, None) if heard.len() == 1 => match heard.into_iter().next() {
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
