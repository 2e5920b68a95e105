//! Every relative link in the documentation has a target: a file, a heading or a test.
//!
//! Files, headings and tests are renamed, and nobody checks all links by hand.

use std::fs;
use std::path::{Path, PathBuf};

use super::source::repository;

/// Folders without our own documentation.
const SKIPPED: [&str; 2] = ["target", "data"];

/// The lines of a Markdown text outside blocks of code.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    let mut in_code = false;
    text.lines().filter(move |line| {
        let fence = line.trim_start().starts_with("```");
        in_code ^= fence;
        !in_code && !fence
    })
}

/// The label and the target of every link in a line.
fn links(line: &str) -> impl Iterator<Item = (&str, &str)> {
    line.match_indices("](").filter_map(|(at, _)| {
        let (_, label) = line[..at].rsplit_once('[')?;
        let (target, _) = line[at + 2..].split_once(')')?;
        Some((label, target))
    })
}

/// Whether a text has the heading that an anchor names, by GitHub's rules for anchors.
fn has_heading(text: &str, wanted: &str) -> bool {
    let kept = |c: &char| c.is_alphanumeric() || " -_".contains(*c);
    let anchor = |line: &str| {
        line.trim_start_matches('#')
            .trim()
            .chars()
            .filter(kept)
            .collect::<String>()
    };
    let mut headings = prose(text).filter(|line| line.starts_with('#'));
    wanted.is_empty()
        || headings.any(|line| anchor(line).to_lowercase().replace(' ', "-") == wanted)
}

/// Whether a source has the function that a label names. Other labels name none.
fn has_function(source: &str, label: &str) -> bool {
    let name = label
        .strip_prefix('`')
        .and_then(|label| label.strip_suffix('`'));
    name.is_none_or(|name| source.contains(&format!("fn {name}(")))
}

/// Whether a link in the document at `path` resolves.
fn is_good(path: &Path, text: &str, (label, target): (&str, &str)) -> bool {
    let (file, heading) = target.split_once('#').unwrap_or((target, ""));
    let file = path.with_file_name(file);
    let found = if target.starts_with('#') {
        Ok(text.to_owned())
    } else {
        fs::read_to_string(&file)
    };
    match found {
        Ok(source) if target.ends_with(".rs") => has_function(&source, label),
        Ok(text) => has_heading(&text, heading),
        Err(_) => heading.is_empty() && file.exists(),
    }
}

/// The broken relative links of a document.
fn faults(path: &Path, text: &str) -> Vec<String> {
    let relative = prose(text)
        .flat_map(links)
        .filter(|(_, target)| !target.contains("://"));
    let bad = relative.filter(|link| !is_good(path, text, *link));
    bad.map(|(label, target)| format!("{}: [{label}]({target})", path.display()))
        .collect()
}

fn documents(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if path.is_dir() && !name.starts_with('.') && !SKIPPED.contains(&name.as_str()) {
            documents(&path, found);
        } else if name.ends_with(".md") {
            found.push(path);
        }
    }
}

#[test]
fn a_broken_link_is_detected() {
    let here = repository().join("cluster-tests/tests/architecture/links.md");
    let good = "# One `two`, three\n[a](links.rs) [b](../architecture) [c](#one-two-three) [`links`](links.rs)";
    assert_eq!(faults(&here, good), [""; 0]);
    assert_eq!(
        faults(
            &here,
            "[a](https://example.org/x)\n```\n[b](nothing.md)\n```"
        ),
        [""; 0]
    );
    for bad in [
        "[a](nothing.md)",
        "[a](#nothing)",
        "[a](../../README.md#nothing)",
        "[`nothing`](links.rs)",
    ] {
        assert_eq!(faults(&here, bad).len(), 1, "{bad}");
    }
}

#[test]
fn every_link_has_a_target() {
    let mut found = Vec::new();
    documents(&repository(), &mut found);
    assert!(found.len() > 10, "only {} documents", found.len());
    let faults = found
        .iter()
        .flat_map(|path| faults(path, &fs::read_to_string(path).unwrap()));
    let faults: Vec<String> = faults.collect();
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
}
