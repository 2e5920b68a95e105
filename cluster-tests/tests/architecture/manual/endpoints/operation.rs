//! Renders one endpoint: its parameters, body, responses and errors.

use serde_json::Value;

use super::json::{items, members, text};
use super::schemas::type_name;
use crate::manual::markdown::{code, comma_separated, one_line, paragraph, sentence, table};

pub(super) struct Operation<'d> {
    /// The method and the path, as code.
    pub heading: String,
    pub definition: &'d Value,
}

/// The operations in a map from paths to methods. Headings omit the `prefix` of a path.
pub(super) fn operations<'d>(paths: &'d Value, prefix: &str) -> Vec<Operation<'d>> {
    let mut all = Vec::new();
    for (path, methods) in members(paths) {
        let path = path.strip_prefix(prefix).unwrap_or(path);
        let mut methods = Vec::from_iter(members(methods));
        methods.sort_by_key(|(method, _)| *method == "delete");
        all.extend(methods.into_iter().map(|(method, definition)| Operation {
            heading: format!("`{} {path}`", method.to_uppercase()),
            definition,
        }));
    }
    all
}

pub(super) fn parameter_table(parameters: &[&Value]) -> String {
    let rows = parameters.iter().map(|parameter| {
        [
            code(text(&parameter["name"])),
            text(&parameter["in"]).to_owned(),
            type_name(&parameter["schema"], ""),
            sentence(text(&parameter["description"])),
        ]
    });
    table(["Parameter", "In", "Type", "Meaning"], rows)
}

pub(super) struct Renderer<'d> {
    /// The parameters that the index describes. An endpoint only names them.
    pub common_parameters: &'d [&'d Value],
    pub schema_page: &'d str,
}

impl Renderer<'_> {
    pub(super) fn section(&self, heading: &str, definition: &Value) -> String {
        let summary = sentence(text(&definition["summary"]));
        let mut section = format!("### {heading}\n\n{summary}\n\n");
        section += &paragraph(text(&definition["description"]));
        if definition["security"].as_array().is_some_and(Vec::is_empty) {
            section += "It needs no `Authorization` header.\n\n";
        }
        section += &self.parameters(items(&definition["parameters"]));
        if let Some(body) = definition.get("requestBody") {
            section += &self.request_body(body);
        }
        section += &self.responses(&definition["responses"]);
        for (name, paths) in members(&definition["callbacks"]) {
            for callback in operations(paths, "") {
                section += &self.section(&format!("Callback: {name}"), callback.definition);
            }
        }
        section
    }

    fn parameters(&self, parameters: &[Value]) -> String {
        let (common, own): (Vec<&Value>, Vec<&Value>) = parameters
            .iter()
            .partition(|parameter| self.common_parameters.contains(parameter));
        let mut blocks = parameter_table(&own);
        if !common.is_empty() {
            let names = comma_separated(
                common
                    .iter()
                    .map(|parameter| code(text(&parameter["name"]))),
            );
            blocks +=
                &format!("[Common parameters](../endpoints.md#common-parameters): {names}.\n\n");
        }
        blocks
    }

    /// The schemas and media types of a body.
    fn content(&self, content: &Value) -> String {
        let name = |schema: &Value| type_name(schema, self.schema_page);
        let mut previous = &Value::Null;
        let forms = members(content).into_iter().map(|(media_type, media)| {
            let format = match media_type {
                "application/json" => "JSON".to_owned(),
                "application/xml" => "XML".to_owned(),
                other => code(other),
            };
            let schema = &media["schema"];
            let is_repeated = std::mem::replace(&mut previous, schema) == schema;
            match media.get("x-itemSchema") {
                Some(item) => format!("a stream of {} as {format}", name(item)),
                None if is_repeated || schema["type"] == "string" => format,
                None => format!("{} as {format}", name(schema)),
            }
        });
        Vec::from_iter(forms).join(" or ")
    }

    fn request_body(&self, body: &Value) -> String {
        let label = if body["required"] == true {
            "Request body"
        } else {
            "Optional request body"
        };
        let mut blocks = format!("{label}: {}.\n\n", self.content(&body["content"]));
        for media in members(&body["content"]).into_values() {
            match &media["example"] {
                Value::Null => {}
                Value::String(lines) => blocks += &format!("```text\n{}\n```\n\n", lines.trim()),
                json => blocks += &format!("```json\n{json:#}\n```\n\n"),
            }
        }
        blocks
    }

    /// A description is the reason phrase, then optionally a list of the errors with that status.
    fn responses(&self, responses: &Value) -> String {
        let (mut rows, mut general) = (Vec::new(), Vec::new());
        for (status, response) in members(responses) {
            let mut parts = text(&response["description"]).split("\n- ");
            let reason = one_line(parts.next().unwrap());
            let errors: Vec<&str> = parts.collect();
            if !errors.is_empty() {
                rows.extend(
                    errors
                        .iter()
                        .map(|error| [status.to_owned(), sentence(error)]),
                );
            } else if let Some(content) = response.get("content") {
                if status.starts_with('2') {
                    rows.push([status.to_owned(), sentence(&self.content(content))]);
                } else {
                    general.push(status.to_owned());
                }
            } else {
                rows.push([status.to_owned(), sentence(&reason)]);
            }
        }
        if !general.is_empty() {
            let statuses = comma_separated(general);
            let cell = format!("[General errors](../endpoints.md#general-errors): {statuses}.");
            rows.push(["other".to_owned(), cell]);
        }
        table(["Status", "Response"], rows)
    }
}
