//! What a help desk does in the console, and the answers that it gets.
//!
//! ```text
//! names           every form that takes a name, with a dotted, a misspelt and a differently cased one
//! outcomes        messages, questions and Undo say what has happened
//! tickets         spam, a team's move, a lost phone and an ended login
//! explanations    why a user can or cannot log in, join a room or reach somebody
//! history         the audit entries of a user and of a room
//! room_settings   each setting, through each interface
//! ```

mod explanations;
mod history;
mod names;
mod outcomes;
mod room_settings;
mod tickets;

use cluster_tests::Response;
use cluster_tests::browser::{Browser, form};

use crate::chat::visible_text;
use crate::harness::TestNode;

type Fields<'f> = &'f [(&'f str, &'f str)];

/// A login to the console that follows redirects, and remembers the page that it shows.
struct Desk {
    browser: Browser,
    status: u16,
    html: String,
}

impl Desk {
    fn new(node: &TestNode) -> Self {
        Self {
            browser: node.console(),
            status: 0,
            html: String::new(),
        }
    }

    fn show(&mut self, mut response: Response) -> &mut Self {
        while let Some(location) = response.header("location").map(str::to_owned) {
            response = self.browser.open(&location);
        }

        self.status = response.status;
        self.html = response.text();
        self
    }

    fn open(&mut self, page: &str) -> &mut Self {
        let response = self.browser.open(&page.replace(' ', "+"));
        self.show(response)
    }

    /// Submits the first form of the current page that has this action, with its hidden fields and these.
    #[track_caller]
    fn submit(&mut self, action: &str, fields: Fields) -> &mut Self {
        let (target, hidden) = form(&self.html, action);
        let hidden = hidden
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let kept = hidden.filter(|(name, _)| fields.iter().all(|(given, _)| given != name));

        let response = self
            .browser
            .send(&target, &Vec::from_iter(kept.chain(fields.iter().copied())));
        self.show(response)
    }

    fn text(&self) -> String {
        visible_text(&self.html)
    }

    #[track_caller]
    fn says(&mut self, expected: &str) -> &mut Self {
        assert!(
            self.text().contains(expected),
            "{expected:?} is not in: {}",
            self.text()
        );
        self
    }

    #[track_caller]
    fn lacks(&mut self, unexpected: &str) -> &mut Self {
        assert!(
            !self.text().contains(unexpected),
            "{unexpected:?} is in: {}",
            self.text()
        );
        self
    }
}
