//! A group of verbs, such as `hearth user`: its clap command, and dispatch to the chosen verb.

use clap::{ArgMatches, Args, Command, FromArgMatches};

use crate::cli::arguments::{CONFIRM_LOCKOUT, DRY_RUN};
use crate::cli::connect_options::ConnectOptions;
use crate::cli::output::Output;
use crate::cli::prompt::LockoutConsent;
use crate::cli::shell::CommandContext;
use crate::cli::verb::Verb;
use crate::cli::{Failure, request};

/// The commands for one kind of resource.
#[derive(Debug)]
pub(crate) struct Resource {
    /// In the singular.
    pub name: &'static str,
    pub about: &'static str,
    pub verbs: &'static [Verb],
}

impl Resource {
    /// The clap command, with one subcommand per verb. A two-word verb is nested under its first
    /// word.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(self.name)
            .about(self.about)
            .subcommand_required(true)
            .arg_required_else_help(true);
        for verb in self.verbs {
            command = match verb.name.split_once(' ') {
                None => command.subcommand(verb.command()),
                Some((first, _)) if command.find_subcommand(first).is_some() => {
                    command.mut_subcommand(first, |group| group.subcommand(verb.command()))
                }
                Some((first, _)) => {
                    let group = Command::new(first).about(match first {
                        "push" => "Manage the push registrations of a user".to_owned(),
                        _ => format!("Manage {} {first}s", self.name),
                    });
                    command.subcommand(group.subcommand_required(true).subcommand(verb.command()))
                }
            };
        }
        Output::augment_args(ConnectOptions::augment_args(command))
    }

    pub(crate) fn run(&self, matches: &ArgMatches) -> Result<(), Failure> {
        let (mut name, mut sub_matches) = (String::new(), matches);
        while let Some((word, more)) = sub_matches.subcommand() {
            name = format!("{name} {word}");
            sub_matches = more;
        }
        let verb = self
            .verbs
            .iter()
            .find(|verb| verb.name == name.trim_start());
        let verb = verb.ok_or("there is no such command")?;
        let is_dry_run = matches!(sub_matches.try_get_one::<bool>(DRY_RUN), Ok(Some(true)));
        let consent = verb
            .can_lock_out()
            .then(|| LockoutConsent::new(sub_matches.get_flag(CONFIRM_LOCKOUT), is_dry_run));
        let shell = CommandContext {
            client: ConnectOptions::from_arg_matches(sub_matches)?
                .client()?
                .with_dry_run(is_dry_run)
                .with_lockout_consent(consent),
            output: Output::from_arg_matches(sub_matches)?,
        };
        shell.output.check_fields(verb.columns)?;
        verb.warn_of_ignored(sub_matches);

        match verb.run {
            Some(run) => run(&shell, verb, sub_matches),
            None => request::run(&shell, verb, sub_matches),
        }
    }
}
