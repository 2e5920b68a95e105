//! Checks that the commands and options in the documentation exist, and that the released ones remain.
#![allow(clippy::unwrap_used, clippy::panic)]

use std::fs;
use std::iter::successors;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use hearth_rest::handlers::cluster;

use super::{RESOURCES, Resource, command};

/// The commands in a document's code blocks and inline code.
fn documented(text: &str) -> Vec<&str> {
    let in_sentences = text.split('`').skip(1).step_by(2);
    let in_sentences = in_sentences.filter(|typed| !typed.contains('\n'));
    let prompted = |line| str::strip_prefix(line, "$ ").or_else(|| str::strip_prefix(line, "# "));
    let in_blocks = text.lines().filter_map(prompted);
    let parts = in_sentences
        .chain(in_blocks)
        .flat_map(|typed| typed.split(" | "));
    parts.filter(|part| part.starts_with("hearth ")).collect()
}

/// Splits a command into words, up to a redirection, a comment or the next command.
fn words(typed: &str) -> Vec<String> {
    let mut open_quote = None;
    let apart = |c: char| {
        if open_quote == Some(c) {
            open_quote = None;
        } else if open_quote.is_none() && matches!(c, '\'' | '"') {
            open_quote = Some(c);
        }
        open_quote.is_none() && c.is_whitespace()
    };
    let words = typed.split(apart).filter(|word| !word.is_empty());
    words
        .take_while(|word| !["#", ">", "<", "&&", "||"].contains(word))
        .map(|word| word.replace(['\'', '"'], ""))
        .collect()
}

fn files_below(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path.to_owned()];
    }
    let entries = fs::read_dir(path).unwrap();
    entries
        .flat_map(|entry| files_below(&entry.unwrap().path()))
        .collect()
}

#[test]
fn the_documentation_names_commands_that_exist() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut files = vec![root.join("README.md"), root.join("SECURITY.md")];
    files.extend(files_below(&root.join("docs")));
    files.retain(|file| file.extension().is_some_and(|kind| kind == "md"));
    let (mut hearth, mut count) = (command(), 0);
    for file in files {
        let text = fs::read_to_string(&file).unwrap().replace("\\\n", "");
        for typed in documented(&text) {
            count += 1;
            // Inline code may quote only the start of a command, so missing arguments are
            // tolerated.
            if let Err(error) = hearth.try_get_matches_from_mut(words(typed))
                && let ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand = error.kind()
            {
                panic!("{}: {typed}\n{error}", file.display());
            }
        }
    }
    assert!(count > 50, "only {count} commands");
}

#[test]
fn the_help_has_every_command_in_one_group() {
    let help = command().render_help().to_string();
    for name in command().get_subcommands().map(clap::Command::get_name) {
        assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name}");
    }
}

#[test]
fn every_resource_has_examples() {
    let root = command();
    for Resource { name, .. } in RESOURCES {
        let help = root.find_subcommand(name).unwrap().clone().render_help();
        assert!(
            help.to_string().contains(&format!("$ hearth {name} ")),
            "{name}"
        );
    }
}

#[test]
fn the_examples_are_complete_commands_with_current_names() {
    let mut root = command();
    let help = root.render_help().to_string();
    let first = help.lines().filter_map(|line| line.strip_prefix("  $ "));
    for typed in first.chain(include_str!("examples.txt").lines()) {
        match root.try_get_matches_from_mut(words(typed)) {
            Ok(matches) => {
                let path = successors(matches.subcommand(), |(_, inner)| inner.subcommand());
                let names: Vec<&str> = path.map(|(name, _)| name).collect();
                assert_eq!(words(typed)[1..=names.len()], names);
            }
            Err(error) => assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{typed}\n{error}"),
        }
    }
}

#[test]
fn a_verb_has_synonyms() {
    let parse = |typed: &str| {
        let matches = command().try_get_matches_from(words(&format!("hearth {typed}")));
        matches.unwrap_or_else(|error| panic!("{typed}\n{error}"))
    };
    for (synonym, verb) in [
        ("room rm tea", "room delete tea"),
        ("rule update 1", "rule edit 1"),
        ("federation domain ls", "federation domain list"),
        ("context view a", "context show a"),
        ("session rm ann", "session close ann"),
    ] {
        assert_eq!(parse(synonym), parse(verb), "{synonym}");
    }
}

#[test]
fn a_node_is_named_by_an_argument_or_by_an_option() {
    let mut root = command();
    for (verb, endpoint, end) in [
        ("drain", &cluster::DRAIN, "?node=a"),
        ("transfer", &cluster::TRANSFER, "?to=a"),
        ("remove", &cluster::REMOVE, "/a"),
    ] {
        let mut parse =
            |node| root.try_get_matches_from_mut(words(&format!("hearth cluster {verb} {node}")));
        for node in ["a", "--node a"] {
            let matches = parse(node).unwrap();
            let (_, matches) = matches.subcommand().unwrap().1.subcommand().unwrap();
            let path = super::request::from_args(endpoint, matches, &[])
                .unwrap()
                .path;
            assert!(path.ends_with(end), "{path}");
        }
        assert!(parse("a --node b").is_err());
    }
}

#[test]
fn an_ambiguous_synonym_is_no_command() {
    let error = command()
        .try_get_matches_from(words("hearth group rm staff ann"))
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidSubcommand);
}

/// Each line is a command in the help of the last release, with its options. `=` marks those that need a value.
#[test]
fn the_released_commands_and_options_remain() {
    let mut root = command();
    root.build();
    for line in include_str!("released_commands.txt").lines() {
        let (options, names): (Vec<_>, Vec<_>) =
            line.split(' ').partition(|word| word.starts_with('-'));
        let found = names
            .iter()
            .try_fold(&root, |outer, name| outer.find_subcommand(name));
        let mut spellings = Vec::new();
        for arg in found.unwrap_or_else(|| panic!("{line}")).get_arguments() {
            let value = "=".repeat(arg.get_num_args().unwrap().min_values());
            spellings.extend(arg.get_long().map(|long| format!("--{long}{value}")));
            spellings.extend(arg.get_short().map(|short| format!("-{short}")));
        }
        for option in options {
            assert!(spellings.contains(&option.into()), "{names:?} {option}");
        }
    }
}

#[test]
fn a_negative_number_is_a_value() {
    let parse = |typed| command().try_get_matches_from(words(typed));
    parse("hearth property set hearth.changes.days -1").unwrap();
    parse("hearth room create tea --max-users -1").unwrap();
    assert!(parse("hearth property set hearth.changes.days -x").is_err());
}

#[test]
fn the_help_lists_no_aliases() {
    let mut pending = vec![command()];
    while let Some(next) = pending.pop() {
        let name = next.get_name();
        assert_eq!(next.get_visible_aliases().count(), 0, "{name}");
        for option in next.get_arguments() {
            let aliases = option.get_visible_aliases().unwrap_or_default();
            assert!(aliases.is_empty(), "{name}: {aliases:?}");
        }
        pending.extend(next.get_subcommands().cloned());
    }
}
