//! The context of commands that call the API: the client, the output format and confirmation
//! prompts.

use std::io::IsTerminal;

use clap::ArgMatches;

use super::arguments::{CONFIRM, YES};
use super::client::Client;
use super::output::Output;
use super::prompt;
use super::verb::{ConfirmPolicy, Verb};
use super::{Failure, Status, refusal};

pub struct CommandContext {
    pub client: Client,
    pub output: Output,
}

impl CommandContext {
    /// Reports success on a terminal. Scripts use the exit status.
    pub fn done(&self, verb: &Verb, name: &str) {
        if std::io::stderr().is_terminal() && !self.output.is_quiet() {
            let what = format!("{} {name}", verb.name);
            let done = match self.client.is_dry_run() {
                true => "would be done",
                false => "done",
            };
            eprintln!("{}: {done}", what.trim_end());
        }
    }

    /// Asks for confirmation, as the verb requires.
    ///
    /// # Errors
    /// The user declines, or there is no terminal and the confirmation option is missing.
    pub fn confirm(
        &self,
        verb: &Verb,
        matches: &ArgMatches,
        names: &[String],
    ) -> Result<(), Failure> {
        if self.client.is_dry_run() {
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
                let confirm = |name: &String| format!("--confirm={name}");
                names.iter().map(confirm).collect::<Vec<_>>().join(" ")
            }
        };
        if !prompt::is_interactive() {
            let text =
                format!("this cannot be undone; to do it in a script, add {required_options}");
            return Err(refusal(Status::Usage, text));
        }
        let about = verb.about;
        let answer = prompt::ask(&format!("{about}: {}? [y/N]", names.join(", ")))?;
        match answer.trim().to_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err("nothing was done".into()),
        }
    }
}
