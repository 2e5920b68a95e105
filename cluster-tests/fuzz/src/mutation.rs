//! A short mutation run without coverage guidance, for `make check`. `HEARTH_FUZZ_RUNS` sets the
//! number of inputs for each target.

use std::panic::catch_unwind;

use cluster_tests::SeededRng;

use super::{TARGETS, seed_files};

const DEFAULT_RUNS: usize = 500;
/// A target stops after this many failing inputs.
const FAILURES_MAX: usize = 10;
/// Bytes and words that mean something to at least one parser.
const TOKENS: &[&[u8]] = &[
    b"'",
    b"\"",
    b"\\",
    b"(",
    b")",
    b",",
    b";",
    b"=",
    b"*",
    b"\n",
    b"\r",
    b"\t",
    b" ",
    b"\0",
    b"\x80",
    b"\x84",
    b"\xff",
    b"\xc3\xbc",
    b"\xef\xbb\xbf",
    b"\\u",
    b"NULL",
    b"-1",
    b"9223372036854775807",
];

fn below(rng: &mut SeededRng, bound: usize) -> usize {
    usize::try_from(rng.below(bound as u64)).unwrap()
}

fn mutate(rng: &mut SeededRng, input: &mut Vec<u8>, other: &[u8]) {
    let at = below(rng, input.len() + 1);
    let end = input.len().min(at + below(rng, 16));
    match rng.below(8) {
        0 => input.truncate(at),
        1 => drop(input.drain(at..end)),
        2 | 3 if at < input.len() => input[at] ^= 1 << rng.below(8),
        4 => {
            let piece = other.iter().skip(below(rng, other.len() + 1));
            input.splice(at..at, piece.take(below(rng, 64)).copied());
        }
        5 => drop(input.splice(at..end, rng.pick(TOKENS).iter().copied())),
        _ => drop(input.splice(at..at, rng.pick(TOKENS).iter().copied())),
    }
}

fn run(name: &str) {
    let (_, target) = *TARGETS.iter().find(|(known, _)| *known == name).unwrap();
    let runs = std::env::var("HEARTH_FUZZ_RUNS").map_or(DEFAULT_RUNS, |runs| runs.parse().unwrap());
    let seeds = seed_files(name);
    let seeds: Vec<&[u8]> = seeds.iter().map(|(_, bytes)| bytes.as_slice()).collect();
    seeds.iter().for_each(|seed| target(seed));
    let mut rng = SeededRng::new(name);
    let inputs = (0..runs).map(|_| {
        let mut input = rng.pick(&seeds).to_vec();
        for _ in 0..=rng.below(4) {
            let other = rng.pick(&seeds);
            mutate(&mut rng, &mut input, other);
        }
        input
    });
    let failures = inputs.filter(|input| catch_unwind(|| target(input)).is_err());
    let failures = failures.map(|input| input.escape_ascii().to_string());
    let failures: Vec<String> = failures.take(FAILURES_MAX).collect();
    assert!(
        failures.is_empty(),
        "{name} fails for:\n{}",
        failures.join("\n")
    );
}

#[test]
#[ignore = "long"]
fn ldap_parsers_survive_mutations() {
    ["ldap-message", "ldap-filter", "ldap-dn"]
        .into_iter()
        .for_each(run);
}

#[test]
#[ignore = "long"]
fn the_sql_reader_survives_mutations() {
    run("sql");
}

#[test]
#[ignore = "long"]
fn the_hsqldb_reader_survives_mutations() {
    run("hsqldb");
}

#[test]
#[ignore = "long"]
fn the_csv_reader_survives_mutations() {
    run("csv");
}

#[test]
#[ignore = "long"]
fn the_proxy_header_parser_survives_mutations() {
    run("proxy");
}

#[test]
#[ignore = "long"]
fn the_tls_stream_survives_mutations() {
    run("tls");
}
