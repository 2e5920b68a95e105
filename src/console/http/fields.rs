//! URL-encoded query and form fields.

use std::time::Duration;

use actix_web::web::Payload;
use hearth_http::reading;

/// Name-value pairs in their original order. A name can repeat.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fields(Vec<(String, String)>);

impl Fields {
    pub(crate) fn parse(encoded: &[u8]) -> Self {
        Self(form_urlencoded::parse(encoded).into_owned().collect())
    }

    pub(crate) fn add(&mut self, name: String, value: String) {
        self.0.push((name, value));
    }

    /// The first value; empty if there is none.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.find(name).unwrap_or_default()
    }

    /// The first value, unless it is blank.
    pub(crate) fn optional(&self, name: &str) -> Option<&str> {
        self.find(name).filter(|text| !text.trim().is_empty())
    }

    /// Like [`Self::optional`] for an `input` that has shown `stored`. A browser drops its line breaks, which is no edit.
    pub(crate) fn edited_line<'v>(
        &'v self,
        name: &str,
        stored: Option<&'v str>,
    ) -> Option<&'v str> {
        let untouched = stored.filter(|stored| stored.replace(['\r', '\n'], "") == self.get(name));
        untouched.or(self.optional(name))
    }

    /// Likewise for a `textarea`, whose line breaks a browser sends as CRLF.
    pub(crate) fn edited_text<'v>(
        &'v self,
        name: &str,
        stored: Option<&'v str>,
    ) -> Option<&'v str> {
        let untouched =
            stored.filter(|stored| stored.replace('\r', "") == self.get(name).replace('\r', ""));
        untouched.or(self.optional(name))
    }

    pub(crate) fn find(&self, name: &str) -> Option<&str> {
        let mut found = self.0.iter().filter(|(key, _)| key == name);
        found.next().map(|(_, value)| value.as_str())
    }

    pub(crate) fn all<'s>(&'s self, name: &'s str) -> impl Iterator<Item = &'s str> {
        let found = self.0.iter().filter(move |(key, _)| key == name);
        found.map(|(_, value)| value.as_str())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.find(name).is_some()
    }

    /// The fields that say which object a page is about, and which of its tabs is open.
    pub(crate) fn subject(&self) -> [(&str, &str); 4] {
        ["service", "name", "key", "tab"].map(|name| (name, self.get(name)))
    }

    /// Reads a form body of at most `max_bytes` bytes.
    pub(crate) async fn read(
        payload: Payload,
        max_bytes: usize,
        timeout: Duration,
    ) -> Option<Self> {
        let body = reading::read_payload(payload, max_bytes, timeout).await;
        body.ok().map(|body| Self::parse(&body))
    }
}

/// A page's URL, relative to the console: `user?name=ann`.
pub(crate) fn link(page: &str, fields: &[(&str, &str)]) -> String {
    if fields.is_empty() {
        return page.to_owned();
    }
    let mut query = form_urlencoded::Serializer::new(String::new());
    let non_empty = fields.iter().filter(|(_, value)| !value.is_empty());
    query.extend_pairs(non_empty);
    match query.finish() {
        query if query.is_empty() => page.to_owned(),
        query => format!("{page}?{query}"),
    }
}
