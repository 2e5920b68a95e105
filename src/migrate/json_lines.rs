//! Recognizes a common mistake in job files, which have one JSON value per line.

/// Checks the start of a job file.
///
/// # Errors
/// The file is one JSON array.
pub fn reject_array(start: &str) -> Result<(), &'static str> {
    let rest = start.trim_start().strip_prefix('[').map(str::trim_start);
    match rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['{', ']'])) {
        true => Err(
            "this is a JSON array, but a job has one request per line; convert it with jq -c '.[]'",
        ),
        false => Ok(()),
    }
}
