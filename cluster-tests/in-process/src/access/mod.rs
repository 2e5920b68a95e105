//! The access invariant: access widens only through an explicit grant, and no room, message or attachment is
//! lost unless a request has named that. Both also hold for requests with mistakes. A revoked credential is
//! refused, the others keep working, and an export or a backup yields none.
//!
//! ```text
//! operation   the administrative operations, and the endpoint of each
//! generator   draws sequences of them
//! slips       leaves out or misspells their fields and names
//! site        executes them on a node with a directory and a webhook receiver
//! credentials executes those that issue and revoke keys and logins
//! clients     keeps sessions, device tokens and console logins, and tries them again
//! copies      looks for credentials in an export and a backup
//! observer    finds out what everybody can do, through the real entry points
//! agreement   checks that explanations and affiliation lists say what was observed
//! model       says what everybody may do
//! endpoints   checks that every write endpoint is drawn, or listed with a reason
//! examples    shrunk sequences that once failed
//! logins      XMPP logins whose account is replaced, or that follow a failed attempt
//! ```
//!
//! `HEARTH_TEST_SEED` selects the sequences, and `HEARTH_ACCESS_CASES` says how many there are.

mod agreement;
mod clients;
mod copies;
mod credentials;
mod endpoints;
mod examples;
mod generator;
mod logins;
mod model;
mod observer;
mod operation;
mod site;
mod slips;

use cluster_tests::SeededRng;

use self::generator::{Generator, THEMES};
use self::model::Model;
use self::operation::Operation;
use self::site::Site;

/// A sequence after which the model is violated.
struct Failure {
    steps: Vec<Operation>,
    violations: Vec<String>,
}

/// Executes operations on a new node, and checks the model after each. Returns how many facts were observed.
fn run(mut next: impl FnMut(&Model) -> Option<Operation>) -> Result<usize, Failure> {
    let mut site = Site::start();
    let mut model = Model::default();
    for operation in operation::SETUP {
        let outcome = site.execute(&operation, &model);
        model.apply(&operation, &outcome.expect("the setup succeeds"));
    }

    let mut steps = Vec::new();
    let mut observed = 0;
    while let Some(operation) = next(&model) {
        match site.execute(&operation, &model) {
            Some(outcome) => model.apply(&operation, &outcome),
            None => println!("refused: {operation:?}"),
        }
        let violations = match operation {
            Operation::Backup => Vec::new(),
            Operation::ReadCopies => site.leaks(),
            _ => {
                let (facts, disagreements) = site.observe();
                observed += facts.len();
                [disagreements, model.violations(&facts)].concat()
            }
        };

        steps.push(operation);
        if !violations.is_empty() {
            return Err(Failure { steps, violations });
        }
    }
    Ok(observed)
}

fn replay(steps: &[Operation]) -> Result<usize, Failure> {
    let mut remaining = steps.iter().cloned();
    run(|_| remaining.next())
}

impl Failure {
    /// Removes each step that the failure does not need.
    fn shrunk(mut self) -> Self {
        let mut position = self.steps.len();
        while position > 0 {
            position -= 1;
            let mut fewer = self.steps.clone();
            fewer.remove(position);

            if let Err(smaller) = replay(&fewer) {
                position = position.min(smaller.steps.len());
                self = smaller;
            }
        }
        self
    }

    fn describe(&self) -> String {
        let steps = self.steps.iter().map(|step| format!("    {step:?},\n"));
        let violations = self.violations.join("\n");
        format!("{violations}\nafter\n{}", String::from_iter(steps))
    }
}

#[test]
fn access_widens_only_through_an_explicit_grant() {
    let cases = std::env::var("HEARTH_ACCESS_CASES");
    let cases = cases.map_or(THEMES.len(), |text| text.parse().unwrap());
    let mut rng = SeededRng::new("access");

    let mut failures = Vec::new();
    for theme in THEMES.iter().cycle().take(cases) {
        let mut generator = Generator::new(theme, rng.split());
        match run(|model| generator.next(model)) {
            Ok(observed) => assert!(observed > 0, "nothing was observed"),
            Err(failure) => {
                let text = failure.shrunk().describe();
                println!("{text}");
                failures.push(text);
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
