//! The part of ASN.1's Basic Encoding Rules that LDAP uses (RFC 4511 §5.1).

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const OCTETS: u8 = 0x04;
pub(crate) const ENUMERATED: u8 = 0x0a;
pub(crate) const SEQUENCE: u8 = 0x30;
pub const SET: u8 = 0x31;

/// The maximum size of a length field, in bytes.
const MAX_LENGTH_BYTES: usize = 4;

/// The bytes are not a valid BER element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed;

/// The tag of the first element, and the start and end of its contents. `None` if the header is
/// incomplete.
fn header(bytes: &[u8]) -> Result<Option<(u8, usize, usize)>, Malformed> {
    let [tag, length, rest @ ..] = bytes else {
        return Ok(None);
    };
    // LDAP does not use multi-byte tags.
    if tag & 0x1f == 0x1f {
        return Err(Malformed);
    }
    if *length < 0x80 {
        return Ok(Some((*tag, 2, 2 + usize::from(*length))));
    }
    let size = usize::from(length & 0x7f);
    if !(1..=MAX_LENGTH_BYTES).contains(&size) {
        return Err(Malformed);
    }
    let Some(length) = rest.get(..size) else {
        return Ok(None);
    };
    let length = length
        .iter()
        .fold(0, |sum, byte| (sum << 8) | usize::from(*byte));
    let from = 2 + size;
    Ok(Some((*tag, from, from + length)))
}

/// The total size of the first element, once its header is complete.
pub fn length(bytes: &[u8]) -> Result<Option<usize>, Malformed> {
    Ok(header(bytes)?.map(|(_, _, to)| to))
}

/// Reads one element after another.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'b>(pub &'b [u8]);

impl<'b> Reader<'b> {
    /// The tag and contents of the next element. `None` after the last one.
    pub fn next_element(&mut self) -> Result<Option<(u8, &'b [u8])>, Malformed> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let (tag, from, to) = header(self.0)?.ok_or(Malformed)?;
        let contents = self.0.get(from..to).ok_or(Malformed)?;
        self.0 = self.0.get(to..).unwrap_or_default();
        Ok(Some((tag, contents)))
    }

    /// The contents of the next element, which has this tag.
    pub fn take(&mut self, tag: u8) -> Result<&'b [u8], Malformed> {
        match self.next_element()? {
            Some((found, contents)) if found == tag => Ok(contents),
            _ => Err(Malformed),
        }
    }

    /// Reads a string, replacing invalid UTF-8.
    pub fn text(&mut self) -> Result<String, Malformed> {
        self.take(OCTETS)
            .map(|text| String::from_utf8_lossy(text).into_owned())
    }

    /// Reads a non-negative integer.
    pub fn number(&mut self, tag: u8) -> Result<u32, Malformed> {
        match self.take(tag)? {
            [] => Err(Malformed),
            [first, ..] if first & 0x80 != 0 => Err(Malformed),
            bytes => bytes.iter().try_fold(0_u32, |sum, byte| {
                let sum = sum.checked_mul(0x100).ok_or(Malformed)?;
                Ok(sum | u32::from(*byte))
            }),
        }
    }
}

/// Encodes an element with these contents.
pub(crate) fn element(tag: u8, contents: &[u8]) -> Vec<u8> {
    let length = contents.len();
    let mut bytes = vec![tag];
    match u8::try_from(length) {
        Ok(short) if short < 0x80 => bytes.push(short),
        _ => {
            let long = length.to_be_bytes();
            let digits: Vec<u8> = long.into_iter().skip_while(|byte| *byte == 0).collect();
            // A usize has at most eight bytes.
            bytes.push(0x80 | u8::try_from(digits.len()).unwrap_or(0x7f));
            bytes.extend(digits);
        }
    }
    bytes.extend(contents);
    bytes
}

/// Encodes a constructed element.
pub(crate) fn constructed(tag: u8, parts: &[Vec<u8>]) -> Vec<u8> {
    element(tag, &parts.concat())
}

pub fn text(text: &str) -> Vec<u8> {
    element(OCTETS, text.as_bytes())
}

pub fn number(tag: u8, number: u32) -> Vec<u8> {
    let bytes = u64::from(number).to_be_bytes();
    let zeros = bytes.iter().take_while(|byte| **byte == 0).count();
    // One zero stays before a byte that would look negative, and for zero itself.
    let needs_zero = bytes.get(zeros).is_none_or(|byte| byte & 0x80 != 0);
    let from = zeros - usize::from(needs_zero);
    element(tag, bytes.get(from..).unwrap_or_default())
}

pub fn boolean(tag: u8, is_true: bool) -> Vec<u8> {
    element(tag, &[if is_true { 0xff } else { 0 }])
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn numbers_are_written_as_short_as_possible() {
        for (value, bytes) in [
            (0, &[2, 1, 0][..]),
            (127, &[2, 1, 127]),
            (128, &[2, 2, 0, 128]),
            (256, &[2, 2, 1, 0]),
            (u32::MAX, &[2, 5, 0, 255, 255, 255, 255]),
        ] {
            assert_eq!(number(INTEGER, value), bytes, "{value}");
            assert_eq!(Reader(bytes).number(INTEGER), Ok(value));
        }
    }

    #[test]
    fn malformed_elements_are_rejected() {
        for bytes in [
            &[0x30, 0x80, 0, 0][..],
            &[0x30, 0x85, 1, 1, 1, 1, 1],
            &[0x1f, 1, 0],
            &[0x04, 5, 1],
            &[0x04],
        ] {
            assert_eq!(Reader(bytes).next_element(), Err(Malformed), "{bytes:?}");
        }
        assert_eq!(Reader(&[2, 1, 0x80]).number(INTEGER), Err(Malformed));
        assert_eq!(length(&[0x30, 0x82, 1]), Ok(None));
    }

    proptest! {
        #[test]
        fn elements_round_trip(contents in proptest::collection::vec(any::<u8>(), 0..400)) {
            let bytes = element(OCTETS, &contents);
            prop_assert_eq!(length(&bytes), Ok(Some(bytes.len())));
            prop_assert_eq!(Reader(&bytes).next_element(), Ok(Some((OCTETS, &contents[..]))));
        }
    }
}
