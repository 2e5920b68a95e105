//! Reads all pages of a list as one JSON document, with one page in memory at a time.

use std::io::{self, Cursor, Read};

use hearth_rest::routes::PAGE_LIMIT_MAX;
use serde::de::IgnoredAny;
use ureq::http::header;

use super::Failure;
use super::client::{ApiRequest, Client};

/// The document that the list would be without pagination.
pub(crate) struct Pages<'c> {
    client: &'c Client,
    /// The request without `limit` and `after`.
    request: ApiRequest,
    /// How many more items are wanted.
    remaining: usize,
    /// The cursor of the next page, if there is one to fetch.
    after: Option<String>,
    has_items: bool,
    buffer: Cursor<Vec<u8>>,
    /// The error of a later page, kept here because an [`io::Error`] would lose the exit status.
    failure: Option<Failure>,
}

impl<'c> Pages<'c> {
    /// Fetches the first page of a list of at most `limit` items.
    ///
    /// # Errors
    /// As [`Client::execute`].
    pub(crate) fn open(
        client: &'c Client,
        request: ApiRequest,
        limit: usize,
    ) -> Result<Self, Failure> {
        let mut pages = Self {
            client,
            request,
            remaining: limit,
            after: None,
            has_items: false,
            buffer: Cursor::default(),
            failure: None,
        };
        pages.fetch()?;
        Ok(pages)
    }

    /// # Errors
    /// A page could not be fetched.
    pub(crate) fn finish(self) -> Result<(), Failure> {
        self.failure.map_or(Ok(()), Err)
    }

    fn fetch(&mut self) -> Result<(), Failure> {
        let after = self.after.take();
        let limit = self.remaining.min(PAGE_LIMIT_MAX);
        let mut request = self.request.with(&format!("limit={limit}"));
        if let Some(after) = &after {
            request = request.with(&format!("after={after}"));
        }
        let response = self.client.execute(&request)?;
        let link = response.header(header::LINK);
        let body = response.text()?;
        let (head, items, tail) = split(&body).ok_or("the node's response is not a list")?;
        let count = serde_json::from_str::<Vec<IgnoredAny>>(&format!("[{items}]"))?.len();
        self.remaining = self.remaining.saturating_sub(count);
        if let Some(link) = link.filter(|_| self.remaining > 0) {
            let next = cursor(&link).filter(|next| Some(*next) != after.as_deref());
            self.after = Some(
                next.ok_or("the node's link to the next page is invalid")?
                    .to_owned(),
            );
        }
        let mut text = String::new();
        if after.is_none() {
            text.extend([head, "["]);
        }
        if self.has_items && count > 0 {
            text.push(',');
        }
        text.push_str(items);
        if self.after.is_none() {
            text.extend(["]", tail]);
        }
        self.has_items |= count > 0;
        self.buffer = Cursor::new(text.into_bytes());
        Ok(())
    }
}

impl Read for Pages<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            let length = self.buffer.read(out)?;
            if length > 0 || out.is_empty() || self.after.is_none() {
                return Ok(length);
            }
            if let Err(failure) = self.fetch() {
                let error = io::Error::other(failure.to_string());
                self.failure = Some(failure);
                return Err(error);
            }
        }
    }
}

/// The text before, between and after the brackets of a page's array.
fn split(page: &str) -> Option<(&str, &str, &str)> {
    let (head, rest) = page.split_once('[')?;
    let (items, tail) = rest.rsplit_once(']')?;
    Some((head, items, tail))
}

/// The `after` parameter of a `Link` header, still percent-encoded.
fn cursor(link: &str) -> Option<&str> {
    let (target, _) = link.split_once('>')?;
    target
        .split(['?', '&'])
        .find_map(|parameter| parameter.strip_prefix("after="))
}
