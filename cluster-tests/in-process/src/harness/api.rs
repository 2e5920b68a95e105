//! A JSON client for the REST APIs.

use std::fmt::Display;

use cluster_tests::{Client, Response};
use serde_json::Value;

/// Sends requests below a base path, with the shared secret unless it is given other credentials.
#[derive(Clone)]
pub(crate) struct Api {
    client: Client,
    base: &'static str,
    authorization: String,
    accept: &'static str,
    query: String,
}

impl Api {
    pub(super) fn new(client: Client, base: &'static str, secret: String) -> Self {
        Self {
            client,
            base,
            authorization: secret,
            accept: "application/json",
            query: String::new(),
        }
    }

    /// Authenticates with the secret of an API key.
    pub(crate) fn key(self, secret: &str) -> Self {
        self.authorized(&format!("Bearer {secret}"))
    }

    /// Sends this value as the `Authorization` header.
    pub(crate) fn authorized(mut self, value: &str) -> Self {
        value.clone_into(&mut self.authorization);
        self
    }

    pub(crate) fn accept(mut self, media_type: &'static str) -> Self {
        self.accept = media_type;
        self
    }

    pub(crate) fn header(mut self, name: &str, value: &str) -> Self {
        self.client = self.client.header(name, value);
        self
    }

    /// Adds a query parameter. For a JSON string, pass its `str()`.
    pub(crate) fn query(mut self, name: &str, value: impl Display) -> Self {
        form_urlencoded::Serializer::new(&mut self.query).append_pair(name, &value.to_string());
        self
    }

    pub(crate) fn get(&self, path: &str) -> Response {
        self.call("GET", path, Value::Null)
    }

    pub(crate) fn delete(&self, path: &str) -> Response {
        self.call("DELETE", path, Value::Null)
    }

    pub(crate) fn post(&self, path: &str, body: Value) -> Response {
        self.call("POST", path, body)
    }

    pub(crate) fn put(&self, path: &str, body: Value) -> Response {
        self.call("PUT", path, body)
    }

    pub(crate) fn patch(&self, path: &str, body: Value) -> Response {
        self.call("PATCH", path, body)
    }

    /// `Value::Null` sends no body.
    pub(crate) fn call(&self, method: &str, path: &str, body: Value) -> Response {
        let text = (!body.is_null()).then(|| body.to_string());
        let body = text
            .as_ref()
            .map(|text| ("application/json", text.as_bytes()));
        self.send(method, path, body)
    }

    /// Sends a body of any media type.
    pub(crate) fn send(&self, method: &str, path: &str, body: Option<(&str, &[u8])>) -> Response {
        self.client().absolute(method, &self.target(path), body)
    }

    fn client(&self) -> Client {
        let client = self.client.clone().header("Accept", self.accept);
        client.header("Authorization", &self.authorization)
    }

    fn target(&self, path: &str) -> String {
        let separator = if self.query.is_empty() { "" } else { "?" };
        let path = path.replace(' ', "%20");
        format!("{}{path}{separator}{}", self.base, self.query)
    }
}

/// Asserts the status of a response, and returns its JSON body, or null if it has none.
pub(crate) trait Checked {
    #[track_caller]
    fn with_status(&self, status: u16) -> Value;

    /// Expects any 2xx status.
    #[track_caller]
    fn ok(&self) -> Value;

    /// Expects an error with this status and exception.
    #[track_caller]
    fn fails(&self, (status, exception): (u16, &str)) -> Value {
        let error = self.with_status(status);
        assert_eq!(error["exception"], exception, "{error}");
        error
    }
}

impl Checked for Response {
    fn with_status(&self, status: u16) -> Value {
        assert_eq!(self.status, status, "{}", self.text());
        match self.body.is_empty() {
            true => Value::Null,
            false => self.value(),
        }
    }

    fn ok(&self) -> Value {
        assert_eq!(self.status / 100, 2, "{} {}", self.status, self.text());
        self.with_status(self.status)
    }
}
