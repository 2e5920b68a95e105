//! Confirmation of irreversible changes: a prompt on a terminal, or an option in a script.

use clap::ArgMatches;
use hearth_rest::handlers::{groups, rooms, users};
use hearth_rest::routes::Endpoint;

use super::arguments::{CONFIRM, YES};
use super::failure::quoted;
use super::shell::CommandContext;
use super::verb::{ConfirmPolicy, Verb};
use super::{Failure, Status, prompt, refusal};

/// The deletions that `hearth backup undelete` reverses.
static REVERSIBLE: [&Endpoint; 3] = [&users::DELETE, &groups::DELETE, &rooms::DELETE];

/// Asks for confirmation, as the verb requires.
///
/// # Errors
/// The user declines, or there is no terminal and the confirmation option is missing.
pub(crate) fn confirm(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    names: &[String],
) -> Result<(), Failure> {
    if shell.client.is_dry_run() {
        return Ok(());
    }
    let required_options = match verb.care {
        ConfirmPolicy::None => return Ok(()),
        ConfirmPolicy::Ask | ConfirmPolicy::AskOnTerminal if matches.get_flag(YES) => {
            return Ok(());
        }
        ConfirmPolicy::AskOnTerminal if !prompt::is_interactive() => return Ok(()),
        ConfirmPolicy::AskOnTerminal => String::new(),
        ConfirmPolicy::Ask => "--yes".to_owned(),
        ConfirmPolicy::Confirm => {
            let confirmed = matches.get_many::<String>(CONFIRM);
            let confirmed: Vec<&String> = confirmed.into_iter().flatten().collect();
            if names.iter().all(|name| confirmed.contains(&name)) {
                return Ok(());
            }
            let confirm = |name: &String| format!("--confirm={}", quoted(name));
            names.iter().map(confirm).collect::<Vec<_>>().join(" ")
        }
    };
    if !prompt::is_interactive() {
        let undo = match REVERSIBLE
            .iter()
            .any(|one| std::ptr::eq(*one, verb.endpoint))
        {
            true => "can only be undone from a backup, with `hearth backup undelete`",
            false => "cannot be undone",
        };
        let text = format!("this {undo}; to do it in a script, add {required_options}");
        return Err(refusal(Status::Usage, text));
    }
    let about = verb.about;
    let colon = if names.is_empty() { "" } else { ": " };
    prompt::confirm(&format!("{about}{colon}{}", names.join(", ")))
}
