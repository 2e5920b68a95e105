//! Encodes and decodes the LDAP messages that Hearth uses (RFC 4511 §4).

use std::collections::BTreeMap;
use std::fmt;

use super::ber::{self, BOOLEAN, ENUMERATED, INTEGER, Malformed, OCTETS, Reader, SEQUENCE, SET};

const BIND_REQUEST: u8 = 0x60;
const BIND_RESPONSE: u8 = 0x61;
const SEARCH_REQUEST: u8 = 0x63;
const SEARCH_RESULT_ENTRY: u8 = 0x64;
const SEARCH_RESULT_DONE: u8 = 0x65;
const SEARCH_RESULT_REFERENCE: u8 = 0x73;
const EXTENDED_REQUEST: u8 = 0x77;
const EXTENDED_RESPONSE: u8 = 0x78;
const CONTROLS: u8 = 0xa0;
/// Context-specific tag 0: the password of a simple bind, or the name of an extended request.
const CONTEXT_0: u8 = 0x80;

const VERSION: u32 = 3;
const START_TLS_OID: &str = "1.3.6.1.4.1.1466.20037";
/// The paged results control (RFC 2696).
const PAGED_RESULTS_OID: &str = "1.2.840.113556.1.4.319";

/// A directory entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// Its distinguished name.
    pub dn: String,
    /// Values by lower-case attribute name.
    pub attributes: BTreeMap<String, Vec<Vec<u8>>>,
}

impl Entry {
    pub fn values(&self, name: &str) -> &[Vec<u8>] {
        let values = self.attributes.get(&name.to_ascii_lowercase());
        values.map_or(&[], Vec::as_slice)
    }

    /// The first value, if it is valid UTF-8 and not blank.
    pub fn text(&self, name: &str) -> Option<&str> {
        let text = std::str::from_utf8(self.values(name).first()?).ok()?;
        Some(text.trim()).filter(|text| !text.is_empty())
    }
}

/// The result of an operation (RFC 4511 §4.1.9).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    pub code: u32,
    /// The server's diagnostic message.
    pub text: String,
}

impl Outcome {
    /// Whether the code reports a temporary or server-specific failure, rather than a verdict on
    /// the request.
    pub fn is_server_failure(&self) -> bool {
        matches!(self.code, 1 | 2 | 3 | 7 | 8 | 11 | 13 | 51 | 52 | 80)
    }

    /// Whether the server is `busy` or `unavailable`, whatever the request was about.
    pub fn is_outage(&self) -> bool {
        matches!(self.code, 51 | 52)
    }

    fn name(&self) -> &'static str {
        match self.code {
            0 => "success",
            1 => "operationsError",
            2 => "protocolError",
            3 => "timeLimitExceeded",
            4 => "sizeLimitExceeded",
            7 => "authMethodNotSupported",
            8 => "strongerAuthRequired",
            10 => "referral",
            11 => "adminLimitExceeded",
            12 => "unavailableCriticalExtension",
            13 => "confidentialityRequired",
            19 => "constraintViolation",
            32 => "noSuchObject",
            34 => "invalidDNSyntax",
            48 => "inappropriateAuthentication",
            49 => "invalidCredentials",
            50 => "insufficientAccessRights",
            51 => "busy",
            52 => "unavailable",
            53 => "unwillingToPerform",
            _ => "error",
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name(), self.code)?;
        match self.text.trim_matches(['\0', ' ', '\n']) {
            "" => Ok(()),
            text => write!(f, ": {text}"),
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub enum Response {
    Entry(Entry),
    /// A continuation reference: another server may have more entries. Holds its first URL.
    Reference(String),
    Done {
        outcome: Outcome,
        /// The cookie for the next page. Empty after the last page.
        cookie: Vec<u8>,
    },
}

fn message(id: u32, operation: Vec<u8>, controls: Option<Vec<u8>>) -> Vec<u8> {
    let mut parts = vec![ber::number(INTEGER, id), operation];
    parts.extend(controls);
    ber::constructed(SEQUENCE, &parts)
}

pub fn bind(id: u32, dn: &str, password: &str) -> Vec<u8> {
    let password = ber::element(CONTEXT_0, password.as_bytes());
    let parts = [ber::number(INTEGER, VERSION), ber::text(dn), password];
    message(id, ber::constructed(BIND_REQUEST, &parts), None)
}

pub(crate) fn start_tls(id: u32) -> Vec<u8> {
    let name = ber::element(CONTEXT_0, START_TLS_OID.as_bytes());
    message(id, ber::element(EXTENDED_REQUEST, &name), None)
}

/// A search as [`search`] sends it.
#[derive(Clone, Debug)]
pub struct SearchRequest {
    pub base: String,
    /// 0: the base entry, 1: its direct children, 2: the whole subtree.
    pub scope: u32,
    /// The BER-encoded filter.
    pub filter: Vec<u8>,
    pub attributes: Vec<String>,
    /// The page size.
    pub page_size: u32,
}

/// Encodes a search request for the page that the cookie identifies.
pub fn search(id: u32, search: &SearchRequest, cookie: &[u8]) -> Vec<u8> {
    const NEVER_DEREFERENCED: u32 = 0;
    const UNLIMITED: u32 = 0;
    let names: Vec<_> = search
        .attributes
        .iter()
        .map(|name| ber::text(name))
        .collect();
    let parts = [
        ber::text(&search.base),
        ber::number(ENUMERATED, search.scope),
        ber::number(ENUMERATED, NEVER_DEREFERENCED),
        ber::number(INTEGER, UNLIMITED),
        ber::number(INTEGER, UNLIMITED),
        ber::boolean(BOOLEAN, false),
        search.filter.clone(),
        ber::constructed(SEQUENCE, &names),
    ];
    let page = [
        ber::number(INTEGER, search.page_size),
        ber::element(OCTETS, cookie),
    ];
    let page = ber::element(OCTETS, &ber::constructed(SEQUENCE, &page));
    let control = ber::constructed(SEQUENCE, &[ber::text(PAGED_RESULTS_OID), page]);
    let controls = ber::element(CONTROLS, &control);
    message(id, ber::constructed(SEARCH_REQUEST, &parts), Some(controls))
}

/// Decodes a message into its message id and response.
pub fn read(bytes: &[u8]) -> Result<(u32, Response), Malformed> {
    let mut message = Reader(Reader(bytes).take(SEQUENCE)?);
    let id = message.number(INTEGER)?;
    let (tag, operation) = message.next_element()?.ok_or(Malformed)?;
    let mut operation = Reader(operation);
    let response = match tag {
        SEARCH_RESULT_ENTRY => Response::Entry(entry(operation)?),
        SEARCH_RESULT_REFERENCE => Response::Reference(operation.text()?),
        BIND_RESPONSE | SEARCH_RESULT_DONE | EXTENDED_RESPONSE => Response::Done {
            outcome: Outcome {
                code: operation.number(ENUMERATED)?,
                text: {
                    operation.take(OCTETS)?; // matchedDN
                    operation.text()?
                },
            },
            cookie: cookie(message)?,
        },
        _ => return Err(Malformed),
    };
    Ok((id, response))
}

fn entry(mut operation: Reader<'_>) -> Result<Entry, Malformed> {
    let mut entry = Entry {
        dn: operation.text()?,
        ..Entry::default()
    };
    let mut attributes = Reader(operation.take(SEQUENCE)?);
    while let Some((_, attribute)) = attributes.next_element()? {
        let mut attribute = Reader(attribute);
        let name = attribute.text()?.to_ascii_lowercase();
        let mut values = Reader(attribute.take(SET)?);
        let all = entry.attributes.entry(name).or_default();
        while let Some((_, value)) = values.next_element()? {
            all.push(value.to_vec());
        }
    }
    Ok(entry)
}

/// Extracts the cookie of the paged results control from the controls after an operation.
fn cookie(mut rest: Reader<'_>) -> Result<Vec<u8>, Malformed> {
    let Some((CONTROLS, controls)) = rest.next_element()? else {
        return Ok(Vec::new());
    };
    let mut controls = Reader(controls);
    while let Some((_, control)) = controls.next_element()? {
        let mut control = Reader(control);
        if control.text()? != PAGED_RESULTS_OID {
            continue;
        }
        while let Some((tag, value)) = control.next_element()? {
            if tag == OCTETS {
                let mut page = Reader(Reader(value).take(SEQUENCE)?);
                page.take(INTEGER)?; // estimated total size
                return Ok(page.take(OCTETS)?.to_vec());
            }
        }
    }
    Ok(Vec::new())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn attribute_names_are_case_insensitive() {
        let values = ber::constructed(SET, &[ber::text(" Müller "), ber::text("x")]);
        let attribute = ber::constructed(SEQUENCE, &[ber::text("CN"), values]);
        let parts = [ber::text("cn=a"), ber::element(SEQUENCE, &attribute)];
        let bytes = message(7, ber::constructed(SEARCH_RESULT_ENTRY, &parts), None);
        let (id, Response::Entry(entry)) = read(&bytes).unwrap() else {
            unreachable!()
        };
        assert_eq!((id, &*entry.dn), (7, "cn=a"));
        assert_eq!((entry.text("cn"), entry.text("sn")), (Some("Müller"), None));
        assert_eq!(entry.values("Cn").len(), 2);
    }

    #[test]
    fn the_paging_cookie_is_decoded() {
        let page = ber::constructed(SEQUENCE, &[ber::number(INTEGER, 0), ber::text("next")]);
        let control = ber::constructed(
            SEQUENCE,
            &[ber::text(PAGED_RESULTS_OID), ber::element(OCTETS, &page)],
        );
        let controls = ber::element(CONTROLS, &control);
        let parts = [ber::number(ENUMERATED, 0), ber::text(""), ber::text("")];
        let bytes = message(
            1,
            ber::constructed(SEARCH_RESULT_DONE, &parts),
            Some(controls),
        );
        let (_, Response::Done { cookie, .. }) = read(&bytes).unwrap() else {
            unreachable!()
        };
        assert_eq!(cookie, b"next");
    }

    proptest! {
        #[test]
        fn arbitrary_responses_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200), tag in 0x60_u8..0x80) {
            let _ = read(&bytes);
            let _ = read(&message(1, ber::element(tag, &bytes), Some(ber::element(CONTROLS, &bytes))));
        }
    }
}
