//! The context of commands that call the API: the client, the output format and confirmation
//! prompts.

use std::io::IsTerminal;

use clap::ArgMatches;

use super::arguments::{CONFIRM, YES};
use super::client::Client;
use super::output::Output;
use super::prompt;
use super::verb::{Care, Verb};
use super::{Failure, Status, refusal};

pub struct Shell {
    pub client: Client,
    pub output: Output,
}

impl Shell {
    /// Reports success on a terminal. Scripts use the exit status.
    pub fn done(&self, verb: &Verb, name: &str) {
        if std::io::stderr().is_terminal() && !self.output.is_quiet() {
            let what = format!("{} {name}", verb.name);
            let done = match self.client.is_trying() {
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
        if self.client.is_trying() {
            return Ok(());
        }
        let need = match verb.care {
            Care::None => return Ok(()),
            Care::Ask | Care::AskPerson if matches.get_flag(YES) => return Ok(()),
            Care::AskPerson if !prompt::is_possible() => return Ok(()),
            Care::AskPerson => String::new(),
            Care::Ask => "--yes".to_owned(),
            Care::Confirm => {
                let given = matches.get_many::<String>(CONFIRM);
                let given: Vec<&String> = given.into_iter().flatten().collect();
                if names.iter().all(|name| given.contains(&name)) {
                    return Ok(());
                }
                let confirm = |name: &String| format!("--confirm={name}");
                names.iter().map(confirm).collect::<Vec<_>>().join(" ")
            }
        };
        if !prompt::is_possible() {
            let text = format!("this cannot be undone; to do it in a script, add {need}");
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
