//! Writes a JSON value as YAML in block style, for the OpenAPI documents and for manifests.
//!
//! A string is quoted unless readers of both YAML 1.1 and 1.2 can only take it for that string.

use serde_json::Value;

/// The words that YAML 1.1 reads as booleans or as null, in any letter case.
const KEYWORDS: [&str; 9] = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"];

/// The whole document.
pub fn write(value: &Value) -> String {
    let mut out = String::new();
    block(value, 0, &mut out);
    out
}

/// Writes a value from the current position. Its further lines are indented by `depth`.
fn block(value: &Value, depth: usize, out: &mut String) {
    match value {
        Value::Object(members) if !members.is_empty() => {
            for (position, (key, value)) in members.iter().enumerate() {
                indent(if position == 0 { 0 } else { depth }, out);
                out.extend([&string(key), ":"]);

                if has_lines(value) {
                    out.push('\n');
                    indent(depth + 1, out);
                } else {
                    out.push(' ');
                }
                block(value, depth + 1, out);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for (position, item) in items.iter().enumerate() {
                indent(if position == 0 { 0 } else { depth }, out);
                out.push_str("- ");
                block(item, depth + 1, out);
            }
        }
        Value::String(text) => out.extend([&string(text), "\n"]),
        other => out.extend([&other.to_string(), "\n"]),
    }
}

fn has_lines(value: &Value) -> bool {
    value.as_object().is_some_and(|members| !members.is_empty())
        || value.as_array().is_some_and(|items| !items.is_empty())
}

fn indent(depth: usize, out: &mut String) {
    out.extend(std::iter::repeat_n("  ", depth));
}

fn string(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_alphabetic() || c == '$')
        && text
            .chars()
            .all(|c| c.is_alphanumeric() || " _-.,@/()$:".contains(c))
        && !text.ends_with([' ', ':'])
        && !text.contains(": ")
        && !KEYWORDS.contains(&text.to_lowercase().as_str());
    if is_plain {
        return text.to_owned();
    }

    // JSON leaves some characters unescaped that YAML forbids, or takes for line breaks.
    let mut quoted = String::new();
    for c in Value::from(text).to_string().chars() {
        match c.is_control()
            || matches!(
                c,
                '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
            ) {
            true => quoted.push_str(&format!("\\u{:04x}", u32::from(c))),
            false => quoted.push(c),
        }
    }
    quoted
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_become_blocks() {
        let value = json!({"a": {"b-c": [1, {"d": "x: \"y\"\n", "e": "Night Shift"}], "e": {}}, "f": [], "no": null, "200": [[true]]});
        let expected = r#""200":
  - - true
a:
  b-c:
    - 1
    - d: "x: \"y\"\n"
      e: Night Shift
  e: {}
f: []
"no": null
"#;
        assert_eq!(write(&value), expected);
    }
}
