//! Generates the reference pages of the manual, and fails if one is out of date.
//!
//! Each reference renders Markdown and passes it to [`page::check`]. `make docs` runs the same tests
//! with a variable that makes them write the pages.

mod commands;
mod configuration;
mod embedding;
mod endpoints;
mod health_checks;
mod markdown;
mod metrics;
mod page;
mod properties;
