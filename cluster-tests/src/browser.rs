//! Opens console pages and submits their forms, like a browser without JavaScript.

use std::collections::BTreeMap;

use crate::Node;
use crate::node::PASSWORD;
use crate::rest::{Client, Response};

/// A browser connected to one node. It keeps cookies.
#[derive(Clone, Debug)]
pub struct Browser {
    address: String,
    pub cookies: BTreeMap<String, String>,
}

impl Browser {
    pub fn new(node: &Node) -> Self {
        Self::for_address(&node.address)
    }

    pub fn for_address(address: &str) -> Self {
        Self {
            address: address.to_owned(),
            cookies: BTreeMap::new(),
        }
    }

    /// A browser logged in as `admin`.
    #[track_caller]
    pub fn logged_in(node: &Node) -> Self {
        Self::new(node).into_admin()
    }

    /// Logs in as `admin`.
    #[track_caller]
    pub fn into_admin(mut self) -> Self {
        let response = self.log_in("admin", PASSWORD);
        assert_eq!(response.status, 303, "{}", response.text());
        self
    }

    /// The same browser, at another node.
    #[must_use]
    pub fn at(&self, node: &Node) -> Self {
        Self {
            address: node.address.clone(),
            ..self.clone()
        }
    }

    pub fn log_in(&mut self, name: &str, password: &str) -> Response {
        self.send("login", &[("name", name), ("password", password)])
    }

    /// A client with the headers that a browser sends from a page of this site.
    pub fn client(&self) -> Client {
        let cookies = self.cookies.iter();
        let cookies: Vec<String> = cookies
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        Client::new(&self.address)
            .header("Cookie", &cookies.join("; "))
            .header("Origin", &format!("http://{}", self.address))
    }

    /// Requests a page by its path relative to `/console/`.
    pub fn open(&mut self, page: &str) -> Response {
        let response = self
            .client()
            .absolute("GET", &format!("/console/{page}"), None);
        self.store_cookies(&response);
        response
    }

    /// Returns the body of a page, asserting status 200.
    #[track_caller]
    pub fn page(&mut self, page: &str) -> String {
        let response = self.open(page);
        assert_eq!(response.status, 200, "{page}: {}", response.text());
        response.text()
    }

    /// Posts exactly these form fields.
    pub fn send(&mut self, page: &str, fields: &[(&str, &str)]) -> Response {
        let body = encoded(fields);
        let body = Some(("application/x-www-form-urlencoded", body.as_bytes()));
        let response = self
            .client()
            .absolute("POST", &format!("/console/{page}"), body);
        self.store_cookies(&response);
        response
    }

    /// Loads a page and submits one of its forms, including the hidden fields.
    #[track_caller]
    pub fn submit(&mut self, page: &str, action: &str, fields: &[(&str, &str)]) -> Response {
        let text = self.page(page);
        let (to, hidden) = form(&text, action);
        let hidden = hidden
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let is_given = |name: &str| fields.iter().any(|(given, _)| *given == name);
        let all: Vec<_> = hidden
            .filter(|(name, _)| !is_given(name))
            .chain(fields.iter().copied())
            .collect();
        self.send(&to, &all)
    }

    fn store_cookies(&mut self, response: &Response) {
        for (_, cookie) in response
            .headers
            .iter()
            .filter(|(name, _)| name == "set-cookie")
        {
            let pair = cookie
                .split(';')
                .next()
                .and_then(|pair| pair.split_once('='));
            if let Some((name, value)) = pair {
                self.cookies.insert(name.to_owned(), value.to_owned());
            }
        }
        self.cookies.retain(|_, value| !value.is_empty());
    }
}

/// Returns the target URL and the hidden fields of the form for `action`.
#[track_caller]
pub fn form(page: &str, action: &str) -> (String, Vec<(String, String)>) {
    let mark = format!("name=\"do\" value=\"{action}\"");
    let form = page
        .split("<form")
        .skip(1)
        .find(|form| form.contains(&mark));
    let form = form.unwrap_or_else(|| panic!("no form does {action}: {page}"));
    let form = form.split("</form>").next().unwrap_or_default();
    let inputs = form.split("<input type=\"hidden\" name=\"").skip(1);
    let field = |input: &str| {
        let (name, rest) = input.split_once("\" value=\"")?;
        let value = rest.split('"').next()?;
        let value = value
            .replace("&quot;", "\"")
            .replace("&lt;", "<")
            .replace("&gt;", ">");
        Some((name.to_owned(), value.replace("&amp;", "&")))
    };
    let to = form
        .split_once(" action=\"")
        .and_then(|(_, to)| to.split('"').next());
    (
        to.unwrap_or_default().to_owned(),
        inputs.filter_map(field).collect(),
    )
}

fn encoded(fields: &[(&str, &str)]) -> String {
    let text = |text: &str| -> String {
        let byte = |byte: u8| match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' => {
                char::from(byte).to_string()
            }
            other => format!("%{other:02X}"),
        };
        text.bytes().map(byte).collect()
    };
    let pairs = fields
        .iter()
        .map(|(name, value)| format!("{}={}", text(name), text(value)));
    pairs.collect::<Vec<_>>().join("&")
}
