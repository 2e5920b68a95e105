//! The reference of endpoints, from the OpenAPI documents that a node serves: an index, and for each
//! API a few pages of endpoints and one of schemas.

mod json;
mod operation;
mod schemas;

use std::collections::{BTreeMap, BTreeSet};

use cluster_tests::Node;
use json::{items, members, referenced, text};
use operation::{Renderer, operations, parameter_table};
use serde_json::Value;

use super::markdown::{code, comma_separated, link, paragraph, sentence, table};
use super::page;

const SOURCE: &str = "the OpenAPI documents (src/rest/openapi)";
/// A query parameter or header that this many endpoints share is described once, in the index.
const COMMON_PARAMETER_USES: usize = 30;

struct Api {
    /// The start of the file names of its pages.
    name: &'static str,
    base_path: &'static str,
    /// The rest of each file name, and the OpenAPI tags on that page.
    pages: &'static [(&'static str, &'static [&'static str])],
}

const APIS: [Api; 2] = [
    Api {
        name: "openfire",
        base_path: "/plugins/restapi/v1",
        pages: &[
            (
                "users",
                &["Users", "User Group", "Client Sessions", "User Service"],
            ),
            (
                "chat",
                &["Chat service", "Chat room", "Message", "Message Archive"],
            ),
            (
                "system",
                &["System", "Statistics", "Clustering", "Security Audit Log"],
            ),
        ],
    },
    Api {
        name: "hearth",
        base_path: "/hearth/v1",
        pages: &[
            (
                "users",
                &[
                    "Users",
                    "User Group",
                    "Client Sessions",
                    "Login Tokens",
                    "Quotas",
                    "Directory",
                    "Single Sign-On",
                ],
            ),
            (
                "chat",
                &[
                    "Chat",
                    "Chat room",
                    "Files",
                    "Publish-Subscribe",
                    "Shared Bookmarks",
                    "Communication Rules",
                    "Compliance Search",
                ],
            ),
            (
                "integration",
                &[
                    "API Keys",
                    "Changes",
                    "Webhooks",
                    "Jobs",
                    "Manifests",
                    "External Components",
                    "Federation",
                ],
            ),
            (
                "cluster",
                &[
                    "Clustering",
                    "System",
                    "Diagnostics",
                    "Certificate",
                    "Backup",
                    "Import",
                    "Security Audit Log",
                ],
            ),
        ],
    },
];

impl Api {
    fn tag_section(&self, document: &Value, tag: &Value, renderer: &Renderer) -> String {
        let server = text(&document["servers"][0]["url"]);
        let prefix = self.base_path.strip_prefix(server).unwrap();
        let mut tagged = operations(&document["paths"], prefix);
        tagged.retain(|operation| operation.definition["tags"][0] == tag["name"]);
        let rows = tagged.iter().map(|operation| {
            let summary = sentence(text(&operation.definition["summary"]));
            [link("", &operation.heading), summary]
        });
        let mut section = format!("## {}\n\n", text(&tag["name"]));
        section += &paragraph(text(&tag["description"]));
        if tagged.len() > 1 {
            section += &table(["Endpoint", "Purpose"], rows);
        }
        for operation in &tagged {
            section += &renderer.section(&operation.heading, operation.definition);
        }
        section
    }

    fn check_pages(&self, document: &Value, common_parameters: &[&Value]) {
        let tags = items(&document["tags"]).iter();
        let tags: BTreeMap<&str, &Value> = tags.map(|tag| (text(&tag["name"]), tag)).collect();
        let placed = self.pages.iter().flat_map(|(_, names)| *names);
        assert_eq!(
            BTreeSet::from_iter(placed),
            BTreeSet::from_iter(tags.keys()),
            "APIS must assign every tag to a page"
        );

        let schema_page = &format!("{}-schemas.md", self.name);
        let renderer = Renderer {
            common_parameters,
            schema_page,
        };
        for (topic, names) in self.pages {
            let sections = names
                .iter()
                .map(|name| self.tag_section(document, tags[name], &renderer));
            page::check(&self.page(topic), SOURCE, &sections.collect::<String>());
        }
        page::check(&self.page("schemas"), SOURCE, &schemas::render(document));
    }

    fn page(&self, topic: &str) -> String {
        format!("endpoints/{}-{topic}.md", self.name)
    }

    fn index_section(&self, document: &Value) -> String {
        let info = &document["info"];
        let mut section = format!(
            "## {}\n\n{}\n\nThe base path is `{}`.\n\n",
            text(&info["title"]),
            text(&info["description"]),
            self.base_path
        );
        for (topic, tags) in self.pages {
            let links = tags.iter().map(|tag| link(&self.page(topic), tag));
            section += &format!("- {}\n", comma_separated(links));
        }
        section + &format!("- [Schemas of the bodies]({})\n\n", self.page("schemas"))
    }
}

fn common_parameters(documents: &[Value]) -> Vec<&Value> {
    let mut uses: Vec<&Value> = documents
        .iter()
        .flat_map(|document| operations(&document["paths"], ""))
        .flat_map(|operation| items(&operation.definition["parameters"]))
        .filter(|parameter| parameter["in"] != "path")
        .collect();
    uses.sort_by_key(|&parameter| ["name", "description"].map(|key| text(&parameter[key])));
    uses.chunk_by(|a, b| a == b)
        .filter(|same| same.len() >= COMMON_PARAMETER_USES)
        .map(|same| same[0])
        .collect()
}

fn response_header_table(documents: &[Value]) -> String {
    let mut rows = BTreeSet::new();
    for document in documents {
        let headers = operations(&document["paths"], "")
            .into_iter()
            .flat_map(|operation| members(&operation.definition["responses"]))
            .flat_map(|(_, response)| members(&response["headers"]));
        for (name, header) in headers {
            let shared = referenced(header).map(|id| &document["components"]["headers"][id]);
            let description = &shared.unwrap_or(header)["description"];
            rows.insert([code(name), sentence(text(description))]);
        }
    }
    table(["Header", "Meaning"], rows)
}

#[test]
fn the_pages_are_current() {
    let node = Node::start();
    let documents = APIS.map(|api| {
        let path = format!("{}/openapi.json", api.base_path);
        let response = node.client().absolute("GET", &path, None);
        assert_eq!(response.status, 200, "{path}");
        response.value()
    });
    let common = common_parameters(&documents);
    let mut index = String::new();
    for (api, document) in APIS.iter().zip(&documents) {
        api.check_pages(document, &common);
        index += &api.index_section(document);
    }
    index += &format!("## Common parameters\n\n{}", parameter_table(&common));
    index += &format!(
        "## Response headers\n\n{}",
        response_header_table(&documents)
    );
    page::check("endpoints.md", SOURCE, &index);
}
