//! Tests of the XML and JSON entities.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod acceptance;
mod documents;
mod golden;
mod golden_rooms;
mod roundtrip;
mod spelling;
mod streaming;
mod vcards;
mod writing;

use super::{BadBody, Limits, Readable};

/// Reads an XML body under the usual limits.
fn xml<T: Readable>(body: &str) -> Result<T, BadBody> {
    T::from_xml(body.as_bytes(), &Limits::default())
}

/// Reads a JSON body that is not null under the usual limits.
fn json<T: Readable>(body: &str) -> Result<T, BadBody> {
    let found = T::from_json(body.as_bytes(), &Limits::default())?;
    Ok(found.expect("a body that is not null"))
}

fn text<T: From<String>>(text: &str) -> Option<T> {
    Some(text.to_owned().into())
}

fn texts<T: From<String>>(texts: &[&str]) -> Option<Vec<T>> {
    Some(texts.iter().map(|&text| text.to_owned().into()).collect())
}
