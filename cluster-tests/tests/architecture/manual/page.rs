//! A reference page: an introduction that is edited in place, a marker, and the generated rest.

use std::{env, fs};

use crate::source::repository;

/// If this is set, as it is by `make docs`, pages are written instead of compared.
const WRITE_VARIABLE: &str = "HEARTH_WRITE_DOCS";
const MARKER: &str = "<!-- `make docs` generates the rest of this page";

fn regenerated(page: &str, source: &str, body: &str) -> String {
    let introduction = page.split(MARKER).next().unwrap().trim_end();
    let body = body.trim();
    format!("{introduction}\n\n{MARKER} from {source}. -->\n\n{body}\n")
}

/// Checks that `body` is the generated part of the page `name` in `docs/reference`.
pub(super) fn check(name: &str, source: &str, body: &str) {
    let name = format!("docs/reference/{name}");
    let path = repository().join(&name);
    let page = fs::read_to_string(&path)
        .unwrap_or_else(|error| panic!("{name}: {error}; create it with a title"));
    let expected = regenerated(&page, source, body);
    if env::var_os(WRITE_VARIABLE).is_some() {
        fs::write(&path, expected).unwrap();
    } else {
        assert!(page == expected, "{name} is out of date: run `make docs`");
    }
}

#[test]
fn only_the_introduction_can_be_edited() {
    let is_current = |page: &str| page == regenerated(page, "a.rs", "Body");
    let page = regenerated("# Title\n", "a.rs", "Body");
    assert!(is_current(&page));
    assert!(is_current(&page.replace("Title", "Other")));
    assert!(!is_current(&page.replace("Body", "Other")));
    assert!(!is_current(&format!("{page}More\n")));
    assert!(!is_current("# Title\n"));
}
