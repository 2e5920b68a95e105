//! Extracts the photo from a vCard (XEP-0054) and reinserts it at the same position. The vCard
//! photo is a view of the user's avatar (XEP-0084).

use std::ops::Range;

use base64::Engine;
use base64::alphabet;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use hearth_base::xml::{EscapeContext, escaped};
use hearth_state::pubsub::config::{AVATAR_DATA, AVATAR_METADATA};
use hearth_xml::spans::ElementSpan;
use hearth_xml::{Element, ns};
use sha1::{Digest, Sha1};

/// Some clients omit the padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The magic numbers of image formats, in Base64.
const MAGIC_PREFIXES: [(&str, &str); 4] = [
    ("iVBOR", "image/png"),
    ("/9j/", "image/jpeg"),
    ("R0lGOD", "image/gif"),
    ("UklGR", "image/webp"),
];

/// An image as it is encoded in XML.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Photo {
    /// The media type, such as `image/png`.
    pub kind: String,
    /// In Base64, as the client wrote it.
    pub data: String,
}

impl Photo {
    /// The decoded image. `None` if the data is empty or invalid.
    pub fn bytes(&self) -> Option<Vec<u8>> {
        bytes(&self.data)
    }
}

fn bytes(data: &str) -> Option<Vec<u8>> {
    let is_kept = |c: &u8| !c.is_ascii_whitespace();
    let data: Vec<u8> = data.bytes().filter(is_kept).collect();
    let bytes = BASE64.decode(data).ok();
    bytes.filter(|bytes| !bytes.is_empty())
}

/// The SHA-1 of an image, in lowercase hex.
pub(crate) fn digest(picture: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(&Sha1::digest(picture))
}

/// The SHA-1 of each picture in a vCard.
pub(crate) fn digests(vcard: &str) -> Vec<String> {
    let root = ElementSpan::parse(vcard);
    let photos = root.iter().flat_map(|root| &root.children);
    let photos = photos.filter(|child| child.name == "PHOTO");
    let data = photos.filter_map(|photo| Some(photo.child("BINVAL")?.content(vcard)));
    data.filter_map(bytes)
        .map(|picture| digest(&picture))
        .collect()
}

/// Whether two vCards have the same fields, ignoring the photo.
pub(crate) fn is_equal_except_photo(one: &str, other: &str) -> bool {
    let fields = |vcard| {
        let mut fields = Vec::new();
        collect_fields(vcard, &ElementSpan::parse(vcard)?, "", &mut fields);
        fields.sort_unstable();
        Some(fields)
    };
    let one = fields(one);
    one.is_some() && one == fields(other)
}

/// Collects all non-empty text values in an element, each prefixed with its path.
fn collect_fields(vcard: &str, element: &ElementSpan, path: &str, fields: &mut Vec<String>) {
    for child in element.children.iter().filter(|one| one.name != "PHOTO") {
        let name = format!("{path}/{}", child.name);
        if !child.children.is_empty() {
            collect_fields(vcard, child, &name, fields);
            continue;
        }
        let text = child.trimmed_text(vcard);
        if !text.is_empty() {
            fields.push(format!("{name} {text}"));
        }
    }
}

/// The byte ranges of the photo in a vCard: the whole element, its type and its data.
struct PhotoRanges {
    whole: Range<usize>,
    kind: Option<Range<usize>>,
    data: Range<usize>,
}

fn find(vcard: &ElementSpan) -> Option<PhotoRanges> {
    let photo = vcard.child("PHOTO")?;
    let data = photo
        .child("BINVAL")
        .filter(|data| data.children.is_empty())?;
    let kind = photo
        .child("TYPE")
        .and_then(|kind| kind.content_range.clone());
    Some(PhotoRanges {
        whole: photo.range.clone(),
        kind,
        data: data.content_range.clone()?,
    })
}

/// Removes the photo data from a vCard and returns both. `None` if there is no valid photo.
pub(crate) fn extract(vcard: &str) -> Option<(String, Photo)> {
    let found = find(&ElementSpan::parse(vcard)?)?;
    let data = vcard.get(found.data.clone())?;
    let named = found
        .kind
        .and_then(|kind| vcard.get(kind))
        .unwrap_or_default();
    let begins = |(start, _): &&(&str, &str)| data.trim_start().starts_with(start);
    let kind = match named.trim() {
        "" => MAGIC_PREFIXES.iter().find(begins)?.1,
        named => named,
    };
    let photo = Photo {
        kind: kind.to_owned(),
        data: data.to_owned(),
    };
    photo.bytes()?;
    let mut rest = vcard.to_owned();
    rest.replace_range(found.data, "");
    Some((rest, photo))
}

/// Inserts the photo where [`extract`] removed one, or else at the end of the vCard. Without a photo,
/// the empty `PHOTO` element is removed.
pub(crate) fn insert(vcard: Option<&str>, photo: Option<&Photo>) -> Option<String> {
    let Some(vcard) = vcard else {
        let vcard = Element::new("vCard", ns::VCARD).with_serialized(write(photo?));
        return Some(vcard.to_string());
    };
    let mut text = vcard.to_owned();
    let Some(root) = ElementSpan::parse(vcard) else {
        return Some(text);
    };
    match (find(&root), photo) {
        // A photo that could not be extracted is left as it is.
        (Some(found), _) if !found.data.is_empty() => {}
        (Some(found), None) => text.replace_range(found.whole, ""),
        (Some(found), Some(photo)) => {
            let kind = found
                .kind
                .map(|at| (at, escaped(&photo.kind, EscapeContext::Text)));
            let mut parts: Vec<_> = kind.into_iter().collect();
            parts.push((found.data, photo.data.clone()));
            // Replace from the end, so that earlier ranges stay valid.
            parts.sort_by_key(|(at, _)| std::cmp::Reverse(at.start));
            for (at, part) in parts {
                text.replace_range(at, &part);
            }
        }
        (None, Some(photo)) if root.child("PHOTO").is_none() => match root.content_range {
            Some(inside) => text.insert_str(inside.end, &write(photo)),
            None => {
                let end = root.range.end;
                let rest = format!(">{}</{}>", write(photo), root.tag);
                text.replace_range(end - "/>".len()..end, &rest);
            }
        },
        (None, _) => {}
    }
    Some(text)
}

fn write(photo: &Photo) -> String {
    let kind = Element::new("TYPE", ns::VCARD).with_text(photo.kind.as_str());
    let data = Element::new("BINVAL", ns::VCARD).with_serialized(photo.data.clone());
    let element = Element::new("PHOTO", ns::VCARD).with_children([kind, data]);
    element.to_string()
}

/// The payload of the avatar data item (XEP-0084 §4.1).
pub(crate) fn data_payload(photo: &Photo) -> String {
    let data = Element::new("data", AVATAR_DATA).with_serialized(photo.data.clone());
    data.to_string()
}

/// The payload of the avatar metadata item (XEP-0084 §4.2), for an image of `size` bytes.
pub(crate) fn metadata_payload(photo: &Photo, id: &str, size: usize) -> String {
    let info = Element::new("info", AVATAR_METADATA)
        .with_attr("bytes", size.to_string())
        .with_attr("id", id)
        .with_attr("type", photo.kind.as_str());
    let metadata = Element::new("metadata", AVATAR_METADATA).with_child(info);
    metadata.to_string()
}

/// The payload of the metadata item that announces that there is no avatar.
pub(crate) fn empty_metadata_payload() -> String {
    Element::new("metadata", AVATAR_METADATA).to_string()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    const VCARD: &str = "<vCard xmlns=\"vcard-temp\">\n <PHOTO><TYPE>image/png</TYPE><BINVAL>\n iVBO\n Rw0K</BINVAL></PHOTO><FN>Ann</FN></vCard>";

    #[test]
    fn a_photo_is_reinserted_at_its_original_position() {
        let (rest, photo) = extract(VCARD).unwrap();
        assert!(!rest.contains("iVBO") && rest.contains("<FN>Ann</FN>"));
        assert_eq!(photo.bytes().unwrap(), b"\x89PNG\r\n");
        assert_eq!(insert(Some(&rest), Some(&photo)).unwrap(), VCARD);
        let none = insert(Some(&rest), None).unwrap();
        assert_eq!(none, "<vCard xmlns=\"vcard-temp\">\n <FN>Ann</FN></vCard>");
        let other = Photo {
            kind: "image/gif".into(),
            data: "R0lGODlh".into(),
        };
        let changed = insert(Some(&rest), Some(&other)).unwrap();
        assert_eq!(extract(&changed).unwrap().1, other);
    }

    #[test]
    fn payloads_keep_the_image_data_verbatim() {
        let photo = Photo {
            kind: "image/png".into(),
            data: "iVBO\r\nRw0K".into(),
        };
        assert_eq!(
            data_payload(&photo),
            "<data xmlns='urn:xmpp:avatar:data'>iVBO\r\nRw0K</data>"
        );
        assert_eq!(
            metadata_payload(&photo, "1f", 6),
            "<metadata xmlns='urn:xmpp:avatar:metadata'><info bytes='6' id='1f' type='image/png'/></metadata>"
        );
    }

    #[test]
    fn a_photo_can_be_inserted_into_any_vcard() {
        let photo = extract(VCARD).unwrap().1;
        for vcard in [
            None,
            Some("<vCard xmlns='vcard-temp'/>"),
            Some("<v:vCard xmlns:v='vcard-temp'><v:FN>x</v:FN></v:vCard>"),
        ] {
            let with = insert(vcard, Some(&photo)).unwrap();
            assert_eq!(extract(&with).unwrap().1, photo, "{with}");
        }
    }

    #[test]
    fn vcard_comparison_ignores_serialization_and_photo() {
        let own = "<vCard xmlns='vcard-temp'><FN>A &amp; &apos;B&apos;</FN><TEL><WORK/><NUMBER></NUMBER></TEL></vCard>";
        let same = "<v:vCard xmlns:v='vcard-temp'>\n<v:PHOTO><v:BINVAL>AAAA</v:BINVAL></v:PHOTO><v:FN>A &#38; 'B'</v:FN></v:vCard>";
        assert!(is_equal_except_photo(own, same));
        for other in [
            "<vCard xmlns='vcard-temp'/>",
            "<vCard xmlns='vcard-temp'><FN>A</FN></vCard>",
            "<vCard",
        ] {
            assert!(!is_equal_except_photo(own, other), "{other}");
        }
    }

    #[test]
    fn an_unreadable_photo_is_left_in_place() {
        for photo in [
            "",
            "<PHOTO/>",
            "<PHOTO><EXTVAL>http://a.example/b.png</EXTVAL></PHOTO>",
            "<PHOTO><TYPE>image/png</TYPE><BINVAL>no picture!</BINVAL></PHOTO>",
            "<PHOTO><BINVAL>AAAA</BINVAL></PHOTO>",
        ] {
            let vcard = format!("<vCard xmlns='vcard-temp'>{photo}<FN>x</FN></vCard>");
            assert_eq!(extract(&vcard), None, "{photo}");
            assert_eq!(insert(Some(&vcard), None).as_ref(), Some(&vcard));
        }
    }
}
