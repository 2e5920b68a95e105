//! The checklist for a new installation. Nothing is stored: each step is derived from the state.

use hearth_state::State;
use maud::{Markup, html};

use crate::context::call::Call;

/// How many accounts are searched for an earlier login while nobody is online.
const SAMPLED_ACCOUNTS: usize = 1000;

struct Step {
    title: &'static str,
    is_done: bool,
    help: Markup,
}

fn has_had_client(state: &State) -> bool {
    let mut sample = state.users.after(None).take(SAMPLED_ACCOUNTS);
    state.sessions.users() > 0 || sample.any(|(name, _)| state.sessions.last_seen(name).is_some())
}

fn steps(call: &Call) -> Vec<Step> {
    let (state, domain) = (&call.state, call.service().domain());
    let mut steps = vec![Step {
        title: "Add users",
        is_done: state.users.len() > 1,
        help: html! {
            a href="new-user" { "Create a user" } ", " a href="user-list" { "upload a CSV file" } ", "
            a href="directory" { "connect LDAP" } " or " a href="import" { "import from Openfire" } "."
        },
    }];
    // A node that serves no XMPP needs neither.
    if let Some(certificate) = call.service().certificates.served().xmpp {
        steps.push(Step {
            title: "Install a certificate",
            is_done: !certificate.is_self_signed,
            help: html! { "Clients distrust a self-signed one. " a href="certificates#install" { "Upload a certificate for " (domain) } "." },
        });
        steps.push(Step {
            title: "Connect a client",
            is_done: has_had_client(state),
            help: html! { "Log in as " code { "username@" (domain) } " with an XMPP client, at one of the " a href="#addresses" { "addresses below" } "." },
        });
    }
    steps.push(Step {
        title: "Schedule backups",
        is_done: state.nodes.backed_up().is_some(),
        help: html! { a href="backup#schedule" { "Set up a nightly backup" } ". This step is done after its first run." },
    });
    steps
}

/// Empty once all steps are done, and collapsed while the server has users and clients.
pub(super) fn checklist(call: &Call) -> Markup {
    if call.is_update || call.viewer.operator.permissions.is_some() {
        return Markup::default();
    }
    let steps = steps(call);
    let done = steps.iter().filter(|step| step.is_done).count();
    let is_in_use = call.state.users.len() > 1 && has_had_client(&call.state);
    html! {
        @if done < steps.len() {
            details.panel.steps id="first-steps" open[!is_in_use] {
                summary { b { "First steps" } " " span.quiet { (done) " of " (steps.len()) " done" } }
                ol { @for step in &steps {
                    li.complete[step.is_done] {
                        b { (step.title) }
                        p { @if step.is_done { "Done" } @else { (step.help) } }
                    }
                } }
            }
        }
    }
}
