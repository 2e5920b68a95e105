//! `hearth directory`: people and groups that come from the company's directory.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgMatches, value_parser};
use serde_json::{Value, json};

use crate::cli::request::{path, query, question, text};
use crate::cli::shell::Shell;
use crate::cli::verb::{Resource, Verb, post, verb};
use crate::cli::{Failure, Status, prompt, refusal};

pub static DIRECTORY: Resource = Resource {
    name: "directory",
    about: "Check and renew what comes from the company's directory (LDAP)",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "check",
        "Try the settings step by step, and say what is wrong",
        post("/directory/check").own(),
    )
    .more(arguments)
    .run(check),
    verb(
        "renew",
        "Take over what is new there now, and not only in some minutes",
        post("/directory/renewal").own(),
    )
    .run(renew),
];

const LOGIN: &str = "login";
const PASSWORD_FILE: &str = "login-password-file";
/// How long 100,000 people may take.
const WORK: Duration = Duration::from_secs(600);

fn arguments() -> Vec<Arg> {
    vec![
        Arg::new(LOGIN)
            .long(LOGIN)
            .value_name("USER")
            .help("Try whether this user can log in, too"),
        Arg::new(PASSWORD_FILE)
            .long(PASSWORD_FILE)
            .value_name("FILE")
            .requires(LOGIN)
            .value_parser(value_parser!(PathBuf))
            .help("A file with the password of that user, - for standard input [default: ask]"),
    ]
}

fn check(shell: &Shell, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let asked = question(verb.target, &path(verb.target, |_| None)?)?.patient(WORK);
    let mut login = Value::Null;
    if let Some(username) = text(matches, LOGIN) {
        let password = match matches.get_one::<PathBuf>(PASSWORD_FILE) {
            Some(file) => prompt::password_in(file)?,
            None => prompt::password(&format!("Password of {username}:"))?,
        };
        login = json!({ "username": username, "password": password });
    }
    let asked = asked.json(&login);
    let answer: Value = shell.client.ask(&asked)?.json()?;
    match shell.output.is_for_people() {
        true => shell.output.copy(shown(&answer["steps"]).as_bytes())?,
        false => shell.output.record(answer.to_string().as_bytes())?,
    }
    match answer["good"] == true {
        true => Ok(()),
        // The last lines have said why.
        false => Err(refusal(Status::Unwell, "")),
    }
}

fn shown(steps: &Value) -> String {
    let steps = steps.as_array().map(Vec::as_slice).unwrap_or_default();
    let line = |step: &Value| {
        let text = |name: &str| step[name].as_str().unwrap_or_default().to_owned();
        let verdict = if step["good"] == true { "good" } else { "BAD" };
        format!("{verdict:<5}{:<12}{}\n", text("step"), text("says"))
    };
    steps.iter().map(line).collect()
}

fn renew(shell: &Shell, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let path = path(verb.target, |_| None)? + &query(verb.target, matches)?;
    let asked = question(verb.target, &path)?.patient(WORK);
    shell.output.record(shell.client.ask(&asked)?.reader())
}
