//! `hearth completion` and `hearth man`: shell completions and manual pages.

use std::fs;
use std::io::Write;
use std::path::PathBuf;

use clap::{Args, Command, ValueEnum};
use clap_complete::Shell;
use clap_mangen::Man;

use crate::cli::{Failure, print_stdout};

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Script {
    Bash,
    Zsh,
    Fish,
}

#[derive(Args, Debug)]
pub(crate) struct Completion {
    #[arg(value_enum)]
    shell: Script,
}

impl Completion {
    pub(crate) fn run(&self, mut command: Command) -> Result<(), Failure> {
        let shell = match self.shell {
            Script::Bash => Shell::Bash,
            Script::Zsh => Shell::Zsh,
            Script::Fish => Shell::Fish,
        };
        let mut script = Vec::new();
        clap_complete::generate(shell, &mut command, "hearth", &mut script);
        print_stdout(&String::from_utf8(script)?)
    }
}

#[derive(Args, Debug)]
pub(crate) struct Manual {
    /// An existing directory, such as /usr/share/man/man1.
    #[arg(value_name = "DIR")]
    dir: PathBuf,
}

impl Manual {
    /// Writes a page for each command, such as `hearth-user-list.1`.
    pub(crate) fn run(&self, mut command: Command) -> Result<(), Failure> {
        command.build();
        self.write(&command, "hearth")
    }

    fn write(&self, command: &Command, name: &str) -> Result<(), Failure> {
        let command = command.clone().name(name.to_owned());
        let mut page = Vec::new();
        Man::new(command.clone()).render(&mut page)?;
        let file = self.dir.join(format!("{name}.1"));
        let failed = |error| format!("{}: {error}", file.display());
        let mut out = fs::File::create(&file).map_err(failed)?;
        out.write_all(&page).map_err(failed)?;
        let subcommand = command
            .get_subcommands()
            .filter(|subcommand| subcommand.get_name() != "help");
        subcommand.into_iter().try_for_each(|subcommand| {
            self.write(subcommand, &format!("{name}-{}", subcommand.get_name()))
        })
    }
}
