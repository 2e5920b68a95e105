//! The reference of commands, from the help of the binary.

mod help;

use help::{Entry, Help};

use super::markdown::{code, from_plain, link, paragraph, sentence, table};
use super::page;

const SUBCOMMANDS: &str = "Commands";
/// The groups of options that most commands have. The page lists them once.
const COMMON_GROUPS: [&str; 2] = ["Cluster", "Output"];
/// A command that has all common options.
const TYPICAL_COMMAND: &str = "hearth user";
/// Clap's notes in brackets, and the sentence that each one starts.
const NOTES: [(&str, &str); 3] = [
    ("[default:", "Default:"),
    ("[env:", "Environment variable:"),
    ("[possible values:", "Possible values:"),
];

/// One line of a description as sentences.
fn sentences(line: &str) -> String {
    for (note, label) in NOTES {
        if let Some((before, rest)) = line.split_once(note) {
            let (value, after) = rest.split_once(']').unwrap();
            let after = sentences(after.trim_start_matches('.'));
            return format!("{} {label}{value}. {after}", sentences(before));
        }
    }
    match line
        .strip_prefix("- ")
        .and_then(|item| item.split_once(':'))
    {
        Some((value, meaning)) => format!("`{value}` ({}).", meaning.trim()),
        None if line.ends_with(':') => line.to_owned(),
        None => sentence(line),
    }
}

fn meaning(entry: &Entry) -> String {
    let lines = entry.lines.iter().map(|line| sentences(line));
    from_plain(&Vec::from_iter(lines).join(" "))
}

fn argument_table<'h>(entries: impl Iterator<Item = &'h Entry>) -> String {
    let rows = entries.map(|entry| [code(&entry.name), meaning(entry)]);
    table(["Argument", "Meaning"], rows)
}

fn subcommand_table(command: &str, help: &Help) -> String {
    let rows = help.group(SUBCOMMANDS).map(|entry| {
        let heading = format!("`{command} {}`", entry.name);
        [link("", &heading), meaning(entry)]
    });
    table(["Command", "Purpose"], rows)
}

fn arguments(help: &Help, typical: &Help) -> String {
    let mut common = COMMON_GROUPS.to_vec();
    common.retain(|group| help.group(group).eq(typical.group(group)));
    let is_own =
        |entry: &&Entry| entry.group != SUBCOMMANDS && !common.contains(&entry.group.as_str());
    let mut text = argument_table(help.entries.iter().filter(is_own));
    if !common.is_empty() {
        let links = common
            .iter()
            .map(|group| link("", &format!("{} options", group.to_lowercase())));
        text += &format!("Accepts the {}.\n\n", Vec::from_iter(links).join(" and "));
    }
    text
}

/// The sections of all commands below `parent`, depth first.
fn sections(parent: &str, parent_help: &Help, typical: &Help) -> String {
    let level = if parent.contains(' ') { "###" } else { "##" };
    let mut text = String::new();
    for entry in parent_help.group(SUBCOMMANDS) {
        let command = format!("{parent} {}", entry.name);
        let help = Help::of(&command);
        text += &format!("{level} `{command}`\n\n");
        for block in help.about.split("\n\n") {
            text += &paragraph(&from_plain(&sentence(block)));
        }
        let is_group = help.usage.lines().all(|line| line.ends_with("<COMMAND>"));
        if !is_group {
            text += &format!("```text\n{}```\n\n", help.usage);
            text += &arguments(&help, typical);
            if !help.examples.is_empty() {
                text += &format!("```text\n{}```\n\n", help.examples);
            }
        }
        text += &subcommand_table(&command, &help);
        text += &sections(&command, &help, typical);
    }
    text
}

#[test]
fn the_page_is_current() {
    let (root, typical) = (Help::of("hearth"), Help::of(TYPICAL_COMMAND));
    let mut body = subcommand_table("hearth", &root);
    for group in COMMON_GROUPS {
        body += &format!("## {group} options\n\n");
        body += &argument_table(typical.group(group));
    }
    body += &sections("hearth", &root, &typical);
    page::check("commands.md", "the help texts in src/hearth/cli", &body);
}
