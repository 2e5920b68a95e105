//! Fuzzes XMPP streams. The result must not depend on how the input is split into chunks.

use hearth_xml::{Element, Limits, Reader, Received, StreamError, websocket};

/// Limits that short inputs can reach. Writing may add a declaration for each attribute.
const LIMITS: Limits = Limits {
    stream_bytes: 4096,
    stanza_bytes: 2048,
    depth: 8,
    attributes: 8,
    prefixes: 8,
    nodes: 64,
    token_bytes: 100,
    comments: false,
};

/// The first byte is the chunk size. The rest is what a client sends.
pub(crate) fn any(bytes: &[u8]) {
    let Some((size, text)) = bytes.split_first() else {
        return;
    };
    let whole = read(text, text.len());
    assert_eq!(read(text, usize::from(*size)), whole);
    let message = websocket::read(text, &LIMITS).ok();
    whole
        .0
        .into_iter()
        .chain(message)
        .for_each(assert_round_trip);
}

/// What a reader returns for chunks of this size, with the final error. Consecutive keep-alives
/// count as one.
fn read(text: &[u8], size: usize) -> (Vec<Received>, Option<StreamError>) {
    let mut reader = Reader::new(&LIMITS);
    let mut all = Vec::new();
    for mut chunk in text.chunks(size.max(1)) {
        loop {
            match reader.read(&mut chunk) {
                Ok(Some(Received::KeepAlive)) if all.last() == Some(&Received::KeepAlive) => {}
                Ok(Some(received)) => all.push(received),
                Ok(None) => break,
                Err(error) => return (all, Some(error)),
            }
        }
    }
    (all, None)
}

fn assert_round_trip(received: Received) {
    let Received::Stanza(element) = received else {
        return;
    };
    let text = element.to_string();
    let again =
        Element::parse(text.as_bytes(), &Limits::AFTER_LOGIN).expect("what is written can be read");
    assert_eq!(again.to_string(), text);
}
