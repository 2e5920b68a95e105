//! Conditional requests (RFC 9110 §13): `ETag`, `If-Match` and `If-None-Match`.
//!
//! An entity tag has two parts: the item's version, which writes are checked against when the Raft
//! log is applied, and a digest of the body. Only clients that ask for tags get them, so that
//! responses to all other clients stay compatible with Openfire's.
//!
//! The version and the dot after it are present only if a conditional write is possible. The
//! command line relies on that.

use std::sync::Arc;

use actix_web::HttpRequest;
use actix_web::http::{StatusCode, header};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use futures_util::stream;
use hearth_service::Condition;
use hearth_state::{Precondition, Refusal, Tag, Tags};
use sha2::{Digest, Sha256};

use crate::error::{ApiError, ErrorKind, Result};
use crate::request::{Call, Response};

/// The maximum number of tags in one header.
const MAX_TAGS: usize = 100;
/// The size of the largest body that gets a tag, in bytes. It has to be buffered in memory.
const MAX_TAGGED_BODY_BYTES: usize = 1024 * 1024;
/// The version of an item that can be read although nothing is stored, such as the certificate.
const ABSENT: Tag = Tag([0; 12]);

/// The tags that a header names, without quotes.
#[derive(Debug, PartialEq, Eq)]
enum TagList {
    Any,
    These(Vec<String>),
}

/// The preconditions of a request.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Conditions {
    if_match: Option<TagList>,
    if_none_match: Option<TagList>,
}

/// A response with its entity tag.
pub(crate) type Tagged = (Response, Option<String>);

impl Conditions {
    /// `None` if the request has neither preconditions nor a bearer token.
    ///
    /// # Errors
    /// 400 if a header cannot be read.
    pub(crate) fn of(request: &HttpRequest) -> Result<Option<Self>> {
        let conditions = Self {
            if_match: tag_list(request, &header::IF_MATCH)?,
            if_none_match: tag_list(request, &header::IF_NONE_MATCH)?,
        };
        let is_requested = conditions != Self::default() || is_bearer(request);
        Ok(is_requested.then_some(conditions))
    }

    /// Parses the values of the two headers.
    ///
    /// # Errors
    /// 400 if one cannot be read.
    pub(crate) fn parse(
        if_match: Option<&str>,
        if_none_match: Option<&str>,
    ) -> Result<Option<Self>> {
        let read = |value: Option<&str>, name: &header::HeaderName| {
            let read = |value| parse(value).ok_or_else(|| unreadable(name));
            value.map(read).transpose()
        };
        let conditions = Self {
            if_match: read(if_match, &header::IF_MATCH)?,
            if_none_match: read(if_none_match, &header::IF_NONE_MATCH)?,
        };
        Ok(Some(conditions).filter(|parsed| *parsed != Self::default()))
    }

    /// Attaches the precondition to a write.
    ///
    /// # Errors
    /// 400 if the path has no tag.
    pub(crate) fn guard(&self, call: &mut Call) -> Result<()> {
        if *self == Self::default() {
            return Ok(());
        }

        let Some(item_of) = call.endpoint.version else {
            let message = "Requests to this path cannot be conditional";
            return Err(ErrorKind::IllegalArgument.with(message, &call.path));
        };

        let mut precondition = Precondition {
            item: item_of(call),
            key: call.service.tag_key(),
            if_match: self.if_match.as_ref().map(TagList::versions),
            if_none_match: self.if_none_match.as_ref().map(TagList::versions),
        };
        // The client has read an item that is not stored, so the write requires that it still is not.
        if precondition.if_match == Some(Tags::These(vec![ABSENT])) {
            precondition.if_match = None;
            precondition.if_none_match = Some(Tags::Any);
        }

        call.caller.condition = Some(Arc::new(Condition::new(precondition)));
        Ok(())
    }

    /// The version of the item being read. Pins the state, so that the handler reads the same one.
    ///
    /// # Errors
    /// 503 without a quorum.
    pub(crate) async fn version(&self, call: &mut Call) -> Result<Option<Tag>> {
        let Some(item) = call.endpoint.version.and_then(|item_of| item_of(call)) else {
            return Ok(None);
        };

        let state = call.state().await?;
        let version = state.tag(&call.service.tag_key(), &item).unwrap_or(ABSENT);
        call.read = Some(state);
        Ok(Some(version))
    }

    /// Adds the entity tag to a read's response, or replaces the response with 304.
    ///
    /// # Errors
    /// 412 if `If-Match` names other tags.
    pub(crate) async fn tag(&self, version: Option<Tag>, response: Response) -> Result<Tagged> {
        let response = buffer(response).await;
        let tag = match &response {
            Response::Empty(_) => return Ok((response, None)),
            Response::Stream { .. }
            | Response::List(_)
            | Response::Download(_)
            | Response::EventStream(_) => None,
            Response::Body { bytes, .. } => Some(entity_tag(version, bytes)),
        };

        // `If-Match` is evaluated before `If-None-Match` (RFC 9110 §13.2.2).
        let has = |tag_list: &TagList| tag_list.has(tag.as_deref());
        if self
            .if_match
            .as_ref()
            .is_some_and(|tag_list| !has(tag_list))
        {
            return Err(Refusal::PreconditionFailed.into());
        }

        let is_unchanged = self.if_none_match.as_ref().is_some_and(has);
        let response = match is_unchanged {
            true => Response::Empty(StatusCode::NOT_MODIFIED),
            false => response,
        };
        Ok((response, tag.map(|tag| format!("\"{tag}\""))))
    }
}

impl TagList {
    fn has(&self, tag: Option<&str>) -> bool {
        match self {
            Self::Any => true,
            Self::These(tags) => tags.iter().any(|one| Some(one.as_str()) == tag),
        }
    }

    /// The item versions in the tags. Tags that Hearth did not issue have none, so they match
    /// nothing.
    fn versions(&self) -> Tags {
        let version = |tag: &String| {
            let (version, _) = tag.split_once('.')?;
            let bytes = URL_SAFE_NO_PAD.decode(version).ok()?;
            Some(Tag(bytes.try_into().ok()?))
        };
        match self {
            Self::Any => Tags::Any,
            Self::These(tags) => Tags::These(tags.iter().filter_map(version).collect()),
        }
    }
}

fn is_bearer(request: &HttpRequest) -> bool {
    let credentials = request.headers().get(header::AUTHORIZATION);
    let scheme = credentials.and_then(|value| value.to_str().ok()?.get(..7));
    scheme.is_some_and(|scheme| scheme.eq_ignore_ascii_case("bearer "))
}

/// The text of a tag, without quotes.
fn entity_tag(version: Option<Tag>, body: &[u8]) -> String {
    let digest = URL_SAFE_NO_PAD.encode(&Sha256::digest(body)[..12]);
    match version {
        Some(Tag(version)) => format!("{}.{digest}", URL_SAFE_NO_PAD.encode(version)),
        None => digest,
    }
}

/// Buffers a streamed list, unless it is too large for a tag.
async fn buffer(response: Response) -> Response {
    let Response::Stream {
        content_type,
        mut chunks,
    } = response
    else {
        return response;
    };

    let mut bytes = BytesMut::new();
    while let Some(chunk) = chunks.next().await {
        bytes.extend_from_slice(&chunk);
        if bytes.len() > MAX_TAGGED_BODY_BYTES {
            let chunks = stream::iter([bytes.freeze()]).chain(chunks).boxed_local();
            return Response::Stream {
                content_type,
                chunks,
            };
        }
    }

    Response::Body {
        status: StatusCode::OK,
        content_type,
        bytes: Bytes::from(bytes),
    }
}

fn tag_list(request: &HttpRequest, name: &header::HeaderName) -> Result<Option<TagList>> {
    let values = request.headers().get_all(name);
    let values: Vec<&str> = values
        .map(|value| value.to_str().unwrap_or_default())
        .collect();
    if values.is_empty() {
        return Ok(None);
    }
    let read = parse(&values.join(","));
    read.map(Some).ok_or_else(|| unreadable(name))
}

fn unreadable(name: &header::HeaderName) -> ApiError {
    let message = format!("{name} takes * or up to {MAX_TAGS} tags in double quotes");
    ErrorKind::IllegalArgument.with(message, name.as_str())
}

/// Parses a list of tags. Proxies that compress bodies add `W/` or `-gzip` to a tag. Both are
/// stripped, because the item's version is the same.
fn parse(text: &str) -> Option<TagList> {
    let mut rest = text.trim();
    if rest == "*" {
        return Some(TagList::Any);
    }

    let mut tags = Vec::new();
    while !rest.is_empty() {
        let quoted = rest.strip_prefix("W/").unwrap_or(rest).strip_prefix('"')?;
        let (tag, after) = quoted.split_once('"')?;
        tags.push(tag.strip_suffix("-gzip").unwrap_or(tag).to_owned());
        rest = after.trim_start();
        if !rest.is_empty() {
            rest = rest.strip_prefix(',')?.trim_start();
        }
    }

    (1..=MAX_TAGS)
        .contains(&tags.len())
        .then_some(TagList::These(tags))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_name_tags_in_quotes() {
        let these = |tags: &[&str]| {
            let tags = tags.iter().map(|&tag| tag.into()).collect();
            Some(TagList::These(tags))
        };
        for (text, expected) in [
            ("*", Some(TagList::Any)),
            (r#""a.b""#, these(&["a.b"])),
            (r#""""#, these(&[""])),
            (r#"W/"a.b" , "c,d-gzip""#, these(&["a.b", "c,d"])),
            (r#""a",*"#, None),
            (r#""a" "b""#, None),
            ("a", None),
            (r#""a"#, None),
            ("", None),
        ] {
            assert_eq!(parse(text), expected, "{text}");
        }
        assert_eq!(parse(&vec![r#""a""#; MAX_TAGS + 1].join(",")), None);
    }
}
