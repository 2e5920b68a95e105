//! Reads the output of `hearth … --help`.

use std::process::Command;

use cluster_tests::node::binary;

/// Clap indents a description this far when it is below its option.
const DESCRIPTION_INDENT: &str = "          ";

/// An argument, an option or a subcommand.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// The heading that it is listed under.
    pub group: String,
    pub name: String,
    /// The lines of its description.
    pub lines: Vec<String>,
}

pub(super) struct Help {
    pub about: String,
    pub usage: String,
    pub entries: Vec<Entry>,
    pub examples: String,
}

impl Help {
    /// The help of a command such as `hearth user list`.
    pub(super) fn of(command: &str) -> Self {
        let mut program = Command::new(binary());
        program.args(command.split(' ').skip(1)).arg("--help");
        let output = program.env("NO_COLOR", "1").output().unwrap();
        assert!(output.status.success(), "{command} --help failed");
        Self::parse(&String::from_utf8(output.stdout).unwrap())
    }

    fn parse(text: &str) -> Self {
        let (about, rest) = text.split_once("Usage: ").unwrap();
        let (usage, lists) = rest.split_once("\n\n").unwrap();
        let (lists, examples) = lists.split_once("\nExamples:\n").unwrap_or((lists, ""));
        // The first word is the file name of the binary, which HEARTH_BIN can change.
        let usage = usage.lines().map(|line| {
            let (_, arguments) = line.trim().split_once(' ').unwrap();
            format!("hearth {arguments}\n")
        });
        Self {
            about: about.trim().to_owned(),
            usage: usage.collect(),
            entries: entries(lists),
            examples: examples.replace("  $ ", "$ "),
        }
    }

    pub(super) fn group(&self, heading: &str) -> impl Iterator<Item = &Entry> {
        self.entries
            .iter()
            .filter(move |entry| entry.group == heading)
    }
}

fn entries(lists: &str) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut group = "";
    for line in lists.lines().filter(|line| !line.trim().is_empty()) {
        let text = line.trim();
        if line.starts_with(DESCRIPTION_INDENT) {
            entries.last_mut().unwrap().lines.push(text.to_owned());
        } else if line.starts_with(' ') {
            let mut columns = text.splitn(2, "  ").map(|column| column.trim().to_owned());
            entries.push(Entry {
                group: group.to_owned(),
                name: columns.next().unwrap(),
                lines: columns.collect(),
            });
        } else {
            group = text.strip_suffix(':').expect("a heading");
            if group.ends_with(" commands") {
                group = super::SUBCOMMANDS;
            }
        }
    }
    entries.retain(|entry| !["help", "-h, --help"].contains(&entry.name.as_str()));
    entries
}

#[test]
fn both_layouts_of_an_option_are_read_alike() {
    let short = entries("Options:\n      --to <N>  The end\n  -h, --help    Print help\n");
    assert_eq!(
        short,
        entries("Options:\n      --to <N>\n          The end\n\n")
    );
    assert_eq!(short[0].name, "--to <N>");
}
