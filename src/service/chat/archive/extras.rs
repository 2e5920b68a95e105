//! Attachments, metadata and threads: their form in the API and in a stanza.
//!
//! The names and doc comments of the public types appear in the OpenAPI document.

use std::ops::Range;

use hearth_xml::{Element, ns};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Metadata;
use crate::Invalid;

const ATTACHMENTS_MAX: usize = 20;
/// The longest URL and the longest description of an attachment, in bytes.
const URL_MAX: usize = 2048;
const METADATA_MAX: usize = 16 << 10;
const THREAD_MAX: usize = 256;

/// A file that a message links to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
pub struct Attachment {
    /// An `https://` or `http://` URL.
    pub url: String,
    /// What the file is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
}

/// What a message can have besides its text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Extras {
    /// The files that the message links to (XEP-0066, XEP-0447).
    pub attachments: Vec<Attachment>,
    /// A JSON object for applications, which clients do not show (XEP-0432).
    pub metadata: Option<Metadata>,
    /// The thread that the message belongs to.
    pub thread: Option<String>,
}

impl Extras {
    pub(crate) fn of(stanza: &Element) -> Self {
        let container = stanza.child("payload", ns::JSON_MESSAGE).unwrap_or(stanza);
        let json = container.child("json", ns::JSON);
        let thread = stanza.child("thread", ns::CLIENT);
        let mut attachments: Vec<Attachment> = Vec::new();
        for new in stanza.children().filter_map(attachment) {
            if attachments.iter().all(|known| known.url != new.url) {
                attachments.push(new);
            }
        }
        Self {
            attachments,
            metadata: json.and_then(|json| serde_json::from_str(&json.text()).ok()),
            thread: thread.map(|thread| thread.text().into_owned()),
        }
    }

    /// Whether a message with these needs no text.
    pub(crate) fn have_content(&self) -> bool {
        !self.attachments.is_empty() || self.metadata.is_some()
    }

    /// Whether [`Self::to_elements`] writes this element for one of the attachments.
    pub(crate) fn is_link(element: &Element) -> bool {
        element.is("x", ns::OOB) && attachment(element).is_some()
    }

    fn metadata_text(&self) -> Option<&str> {
        self.metadata.as_ref().map(Metadata::as_str)
    }

    pub(crate) fn check(&self) -> Result<(), Invalid> {
        if self.attachments.len() > ATTACHMENTS_MAX {
            return Err(Invalid::Request(format!(
                "a message has at most {ATTACHMENTS_MAX} attachments"
            )));
        }
        for Attachment { url, description } in &self.attachments {
            check_text(Some(url), URL_MAX, "the url of an attachment")?;
            check_text(
                description.as_deref(),
                URL_MAX,
                "the description of an attachment",
            )?;
            if !is_web_url(url) {
                let rule = "the url of an attachment must begin with https:// or http://, and have no spaces";
                return Err(Invalid::Request(rule.into()));
            }
        }
        if self.thread.as_deref() == Some("") {
            return Err(Invalid::Request("thread is empty".into()));
        }
        check_text(self.thread.as_deref(), THREAD_MAX, "thread")?;
        check_text(self.metadata_text(), METADATA_MAX, "metadata")
    }

    /// The children of a stanza with this text. The body also has the URLs, for clients that do not show
    /// attachments or show only one.
    pub(crate) fn to_elements(&self, text: &str) -> Vec<Element> {
        let (mut body, mut children) = (text.to_owned(), Vec::new());
        for Attachment { url, description } in &self.attachments {
            if !text.contains(url) {
                body.extend([if body.is_empty() { "" } else { "\n" }, url]);
            }
            let description = description
                .as_ref()
                .map(|text| Element::new("desc", ns::OOB).with_text(text));
            let url = Element::new("url", ns::OOB).with_text(url);
            children.push(
                Element::new("x", ns::OOB)
                    .with_child(url)
                    .with_children(description),
            );
        }
        if body != text && !text.is_empty() {
            let range = Element::new("body", ns::FALLBACK)
                .with_attr("start", text.chars().count().to_string())
                .with_attr("end", body.chars().count().to_string());
            children.push(
                Element::new("fallback", ns::FALLBACK)
                    .with_attr("for", ns::OOB)
                    .with_child(range),
            );
        }
        children.extend(self.metadata_text().map(|text| {
            Element::new("payload", ns::JSON_MESSAGE)
                .with_attr("datatype", ns::HEARTH_CHAT)
                .with_child(Element::new("json", ns::JSON).with_text(text))
        }));
        children.extend(
            self.thread
                .as_ref()
                .map(|thread| Element::new("thread", ns::CLIENT).with_text(thread)),
        );
        let body = (!body.is_empty()).then(|| Element::new("body", ns::CLIENT).with_text(body));
        body.into_iter().chain(children).collect()
    }
}

/// Checks the length of a text in bytes, and that XML can hold it.
pub(crate) fn check_text(
    text: Option<&str>,
    max: usize,
    field: &'static str,
) -> Result<(), Invalid> {
    let text = text.unwrap_or_default();
    if text.len() > max {
        return Err(Invalid::Request(format!(
            "{field} is longer than {max} bytes"
        )));
    }
    Invalid::check_xml_chars(text, field)
}

/// Other schemes, such as `javascript:`, would endanger an application that shows the link.
fn is_web_url(url: &str) -> bool {
    let rest = url
        .strip_prefix("https://")
        .or_else(|| url.strip_prefix("http://"));
    rest.is_some_and(|rest| !rest.is_empty() && !rest.contains(char::is_whitespace))
}

pub(super) fn attachment(element: &Element) -> Option<Attachment> {
    let (url, description) = if element.is("x", ns::OOB) {
        (
            element.child("url", ns::OOB)?.text(),
            element.child("desc", ns::OOB),
        )
    } else if element.is("file-sharing", ns::FILE_SHARING) {
        let source = element
            .child("sources", ns::FILE_SHARING)?
            .child("url-data", ns::URL_DATA)?;
        (source.attr("target")?.into(), None)
    } else {
        return None;
    };
    is_web_url(url.trim()).then(|| Attachment {
        url: url.trim().to_owned(),
        description: description.map(|one| one.text().into_owned()),
    })
}

/// The body without the parts that stand in for elements of these namespaces (XEP-0428). If nothing else
/// is left, it is the whole body.
pub(crate) fn body_without(stanza: &Element, namespaces: &[&str]) -> Option<String> {
    let body = stanza.child("body", ns::CLIENT)?.text();
    let fallbacks = stanza.children().filter(|child| {
        child.is("fallback", ns::FALLBACK)
            && child
                .attr("for")
                .is_some_and(|name| namespaces.contains(&name))
    });
    let range =
        |part: &Element| Some(part.attr("start")?.parse().ok()?..part.attr("end")?.parse().ok()?);
    let parts = fallbacks
        .flat_map(Element::children)
        .filter(|part| part.name() == "body");
    let ranges: Vec<Range<usize>> = parts.filter_map(range).take(ATTACHMENTS_MAX).collect();
    if ranges.is_empty() {
        return Some(body.into_owned());
    }
    let kept = body
        .chars()
        .enumerate()
        .filter(|(at, _)| !ranges.iter().any(|range| range.contains(at)));
    let kept: String = kept.map(|(_, character)| character).collect();
    Some(if kept.trim().is_empty() {
        body.into_owned()
    } else {
        kept
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use serde_json::json;

    use super::*;

    fn extras(urls: &[&str]) -> Extras {
        let attachment = |url: &&str| Attachment {
            url: (*url).to_owned(),
            description: None,
        };
        Extras {
            attachments: urls.iter().map(attachment).collect(),
            metadata: serde_json::from_value(json!({"order": [1, "<&>"]})).unwrap(),
            thread: Some("t".into()),
        }
    }

    #[test]
    fn a_text_and_its_extras_round_trip() {
        let extras = extras(&["https://a.example/1", "https://a.example/2"]);
        for text in [
            "Grüße 👋",
            "see https://a.example/1",
            "https://a.example/2 https://a.example/1",
        ] {
            let stanza =
                Element::new("message", ns::CLIENT).with_children(extras.to_elements(text));
            assert_eq!(Extras::of(&stanza), extras);
            assert_eq!(body_without(&stanza, &[ns::OOB]).unwrap(), text);
            let whole = body_without(&stanza, &[]).unwrap();
            assert_eq!(whole.matches("https://a.example/").count(), 2);
        }
    }

    #[test]
    fn a_single_attachment_is_the_whole_body() {
        let children = extras(&["https://a.example/1"]).to_elements("");
        let stanza = Element::new("message", ns::CLIENT).with_children(children);
        assert_eq!(
            body_without(&stanza, &[ns::OOB]).unwrap(),
            "https://a.example/1"
        );
    }

    #[test]
    fn only_web_urls_are_attachments() {
        for url in [
            "javascript:alert(1)",
            "https://",
            "https://a b",
            "a.example",
        ] {
            assert!(extras(&[url]).check().is_err(), "{url}");
            let stanza =
                Element::new("message", ns::CLIENT).with_children(extras(&[url]).to_elements("x"));
            assert_eq!(Extras::of(&stanza).attachments, []);
        }
    }
}
