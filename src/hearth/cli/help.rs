//! The layout of `--help`: commands in groups, and examples.

use clap::Command;
use clap::builder::Styles;

/// Each heading with its commands.
const GROUPS: [(&str, &str); 7] = [
    (
        "Account",
        "user group roster vcard session login-token quota",
    ),
    ("Chat", "room message bookmark service rule pubsub file"),
    (
        "Integration",
        "key webhook watch job component federation directory oidc",
    ),
    ("Cluster", "cluster property manifest certificate audit"),
    ("Backup and migration", "backup restore import export"),
    ("Node", "serve config health secret state log recover"),
    ("Other", "context whoami api completion man"),
];

/// One per line. Each appears in the help of its command, and of the commands above that.
const EXAMPLES: &str = include_str!("examples.txt");

const FIRST_EXAMPLES: [&str; 4] = [
    "hearth serve --domain example.org",
    "hearth user create mira --name \"Mira Holt\"",
    "hearth cluster status",
    "hearth room --help",
];

/// Adds the groups and examples to the complete command tree. clap itself has only one heading for subcommands.
pub(super) fn arrange(root: Command) -> Command {
    let groups = GROUPS.map(|(heading, names)| {
        let commands = names
            .split(' ')
            .filter_map(|name| root.find_subcommand(name));
        let rows = commands.map(|command| {
            let about = command.get_about().unwrap_or_default();
            format!("{:<11}  {about}", command.get_name())
        });
        section(&format!("{heading} commands"), rows)
    });
    let (groups, options) = (groups.join("\n\n"), section("Options", []));
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}\n\n{options}\n{{options}}{{after-help}}"
    );
    root.help_template(template)
        .after_help(examples(&FIRST_EXAMPLES))
        .mut_subcommands(|command| with_examples("hearth", command))
}

fn with_examples(parent: &str, command: Command) -> Command {
    let path = format!("{parent} {}", command.get_name());
    let is_own = |line: &&str| {
        let rest = line.strip_prefix(&path);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    };
    let lines: Vec<&str> = EXAMPLES.lines().filter(is_own).collect();
    if lines.is_empty() {
        return command;
    }
    command
        .after_help(examples(&lines))
        .mut_subcommands(|command| with_examples(&path, command))
}

fn examples(lines: &[&str]) -> String {
    section("Examples", lines.iter().map(|line| format!("$ {line}")))
}

fn section(heading: &str, rows: impl IntoIterator<Item = String>) -> String {
    let style = *Styles::default().get_header();
    let heading = format!("{style}{heading}:{style:#}");
    rows.into_iter()
        .fold(heading, |text, row| text + "\n  " + &row)
}
