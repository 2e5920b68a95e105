//! The stringprep profiles of RFC 3920 (Nodeprep, Resourceprep), and the preparation of domains.
//!
//! The profiles are those of the crate `stringprep`, with two more checks:
//!
//! - The crate normalises with the newest Unicode before it looks for unassigned code points.
//!   That could silently map a new code point to an old one, so new ones are rejected first.
//! - Preparation must be idempotent, because clients send prepared JIDs back. Strings for which
//!   it is not are rejected.

use std::borrow::Cow;
use std::net::{Ipv4Addr, Ipv6Addr};

use idna::uts46::{AsciiDenyList, DnsLength, Hyphens, Uts46};
use stringprep::tables::unassigned_code_point;
use unicode_properties::{GeneralCategoryGroup, UnicodeGeneralCategory};

use super::BadJid;

/// The longest part of a JID, in bytes of prepared UTF-8 (RFC 3920 §3.1).
pub(crate) const MAX_PART_BYTES: usize = 1023;

/// The ASCII characters that a domain cannot contain. Beside letters, digits, hyphen and dot it may
/// have an underscore.
const DENIED_IN_DOMAIN: AsciiDenyList = AsciiDenyList::new(true, "!\"#$%&'()*+,/:;<=>?@[\\]^`{|}~");

type Profile = fn(&str) -> Result<Cow<'_, str>, stringprep::Error>;

/// Prepares the part before the `@`.
pub(super) fn node(text: &str) -> Result<Cow<'_, str>, BadJid> {
    if text.bytes().all(is_plain_node_byte) {
        return bounded(
            Cow::Borrowed(text),
            BadJid::EmptyLocalpart,
            BadJid::LocalpartTooLong,
        );
    }
    // COMPAT(openfire): it refuses every character beyond U+FFFF.
    if text.chars().any(|c| c > '\u{FFFF}') {
        return Err(BadJid::ForbiddenInLocalpart);
    }
    let prepared = apply(text, stringprep::nodeprep).ok_or(BadJid::ForbiddenInLocalpart)?;
    bounded(prepared, BadJid::EmptyLocalpart, BadJid::LocalpartTooLong)
}

/// Prepares the part after the `/`.
pub(super) fn resource(text: &str) -> Result<Cow<'_, str>, BadJid> {
    let prepared = match text.contains(is_new_symbol) {
        true => with_new_symbols(text),
        false => apply(text, stringprep::resourceprep),
    };
    let prepared = prepared.ok_or(BadJid::ForbiddenInResource)?;
    bounded(prepared, BadJid::EmptyResource, BadJid::ResourceTooLong)
}

/// Prepares a domain: lower-case ASCII (`xn--`) by UTS 46, or an IP address.
///
/// A dot at the end is dropped (RFC 7622 §3.2).
pub(super) fn domain(text: &str) -> Result<Cow<'_, str>, BadJid> {
    if text.is_empty() {
        return Err(BadJid::EmptyDomain);
    }
    if let Some(address) = ip_address(text) {
        return Ok(address);
    }
    let rootless = text.strip_suffix('.').unwrap_or(text);
    let uts46 = Uts46::new();
    let ascii = uts46
        .to_ascii(
            rootless.as_bytes(),
            DENIED_IN_DOMAIN,
            Hyphens::Allow,
            DnsLength::Verify,
        )
        .map_err(|_| BadJid::IllegalDomain)?;
    if ascii == rootless {
        return Ok(ascii);
    }
    let again = uts46.to_ascii(
        ascii.as_bytes(),
        DENIED_IN_DOMAIN,
        Hyphens::Allow,
        DnsLength::Verify,
    );
    match again {
        Ok(again) if again == ascii => Ok(ascii),
        _ => Err(BadJid::IllegalDomain),
    }
}

fn ip_address(text: &str) -> Option<Cow<'_, str>> {
    if text.parse::<Ipv4Addr>().is_ok() {
        return Some(Cow::Borrowed(text));
    }
    let inner = text.strip_prefix('[')?.strip_suffix(']')?;
    let address: Ipv6Addr = inner.parse().ok()?;
    Some(Cow::Owned(format!("[{address}]")))
}

/// ASCII characters that Nodeprep does not change.
fn is_plain_node_byte(byte: u8) -> bool {
    matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'!' | b'#'..=b'%' | b'('..=b'.' | b';' | b'=' | b'?' | b'['..=b'`' | b'{'..=b'~')
}

/// Letters and symbols added after Unicode 3.2, which the profiles use; mostly emoji. RFC 7622
/// allows them in resources. Marks and invisible characters are excluded because they could make
/// two strings look the same.
fn is_new_symbol(c: char) -> bool {
    use GeneralCategoryGroup::{Letter, Number, Punctuation, Symbol};
    let group = c.general_category_group();
    unassigned_code_point(c) && matches!(group, Letter | Number | Punctuation | Symbol)
}

/// Prepares a resource while preserving new symbols. During preparation they are replaced by a
/// placeholder that the profile leaves unchanged.
fn with_new_symbols(text: &str) -> Option<Cow<'_, str>> {
    const PLACEHOLDER: char = '\u{2603}';
    let is_kept = |c: char| c == PLACEHOLDER || is_new_symbol(c);
    let masked = text.replace(is_new_symbol, PLACEHOLDER.encode_utf8(&mut [0; 4]));
    let prepared = apply(&masked, stringprep::resourceprep)?;
    let mut kept = text.chars().filter(|c| is_kept(*c));
    let restore = |c| {
        if c == PLACEHOLDER {
            kept.next().unwrap_or(c)
        } else {
            c
        }
    };
    Some(prepared.chars().map(restore).collect::<String>().into())
}

fn apply(text: &str, profile: Profile) -> Option<Cow<'_, str>> {
    if text.is_ascii() {
        return profile(text).ok();
    }
    if text.chars().any(unassigned_code_point) {
        return None;
    }
    let once = profile(text).ok()?;
    let twice = profile(&once).ok()?;
    (once == twice).then_some(once)
}

fn bounded(text: Cow<'_, str>, empty: BadJid, too_long: BadJid) -> Result<Cow<'_, str>, BadJid> {
    match text.len() {
        0 => Err(empty),
        1..=MAX_PART_BYTES => Ok(text),
        _ => Err(too_long),
    }
}

/// A prepared domain with U-labels in place of its A-labels.
pub(super) fn unicode_domain(domain: &str) -> String {
    match Uts46::new().to_unicode(domain.as_bytes(), DENIED_IN_DOMAIN, Hyphens::Allow) {
        (unicode, Ok(())) => unicode.into_owned(),
        _ => domain.to_owned(),
    }
}
