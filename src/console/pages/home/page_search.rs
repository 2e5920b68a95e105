//! Finds pages and settings by the words of their titles and descriptions.

use hearth_service::properties::topics::{DIRECTORY_TOPICS, TOPICS};

use crate::http::fields::link;
use crate::pages::table::SITE;

pub(super) struct Hit {
    pub title: String,
    pub href: String,
    pub summary: String,
}

/// A shorter term ends too many words.
const MIN_SUFFIX_BYTES: usize = 5;

fn words(text: &str) -> Vec<String> {
    let words = text.split(|c: char| !c.is_alphanumeric());
    words
        .filter(|word| !word.is_empty())
        .map(str::to_lowercase)
        .collect()
}

/// Whether each term is the start, the end or the plural of a word in the text. Keys join words, as in `allowPlaintext`.
fn matches(terms: &[String], text: &str) -> bool {
    let words = words(text);
    let is_found = |term: &String| {
        words.iter().any(|word| {
            word.starts_with(term.as_str())
                || term.len() >= MIN_SUFFIX_BYTES && word.ends_with(term.as_str())
                || term.strip_suffix('s') == Some(word.as_str())
        })
    };
    !terms.is_empty() && terms.iter().all(is_found)
}

/// The candidates that match, first those that do so by their title.
fn select(text: &str, mut candidates: Vec<Hit>) -> Vec<Hit> {
    let mut terms = words(text);
    terms.sort_unstable();
    terms.dedup();
    candidates.retain(|hit| matches(&terms, &format!("{} {}", hit.title, hit.summary)));
    candidates.sort_by_cached_key(|hit| !matches(&terms, &hit.title));
    candidates
}

pub(super) fn pages(text: &str) -> Vec<Hit> {
    let pages = SITE.search_entries().map(|entry| Hit {
        title: entry.title.to_owned(),
        href: entry.href.to_owned(),
        summary: entry.summary.to_owned(),
    });
    let topics = TOPICS.iter().map(|topic| Hit {
        title: format!("Settings: {}", topic.title),
        href: link("topic", &[("name", topic.id)]),
        summary: topic.first_sentence().trim_end_matches('.').to_owned(),
    });
    let mut hits = select(text, pages.collect());
    let topics = topics.filter(|topic| hits.iter().all(|page| page.href != topic.href));
    let topics: Vec<Hit> = topics.collect();
    hits.extend(topics);
    select(text, hits)
}

/// Each leads to its field in a form.
pub(super) fn settings(text: &str) -> Vec<Hit> {
    let general = TOPICS
        .iter()
        .map(|topic| (topic, link("topic", &[("name", topic.id)])));
    let directory = DIRECTORY_TOPICS
        .iter()
        .map(|topic| (topic, "directory-settings".to_owned()));
    let settings = general.chain(directory).flat_map(|(topic, page)| {
        topic.settings.iter().map(move |setting| Hit {
            title: setting.label.to_owned(),
            href: format!("{page}#{}", setting.key()),
            summary: format!("`{}` · {}", setting.key(), setting.property.description()),
        })
    });
    select(text, settings.collect())
}
