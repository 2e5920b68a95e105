//! The context of commands that call the API: the client and the output format.

use std::io::IsTerminal;

use super::client::Client;
use super::output::Output;

#[derive(Clone)]
pub(crate) struct CommandContext {
    pub client: Client,
    pub output: Output,
}

impl CommandContext {
    /// Reports success on a terminal. Scripts use the exit status.
    pub(crate) fn done(&self, verb: &str, name: &str) {
        if std::io::stderr().is_terminal() && !self.output.is_quiet() {
            let what = format!("{verb} {name}");
            let done = match self.client.is_dry_run() {
                true => "would be done",
                false => "done",
            };
            eprintln!("{}: {done}", what.trim_end());
        }
    }
}
