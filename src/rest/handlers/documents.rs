//! The OpenAPI documents.

use super::prelude::*;
use crate::openapi::rendered;
use crate::routes::Access;

struct Document(&'static str, &'static str);

impl Reply for Document {
    const BODY: ResponseKind = ResponseKind::Download;

    fn into_response(self) -> Result<Response> {
        let Self(content_type, text) = self;
        Ok(Response::ok(content_type, text.into()))
    }
}

/// Read the document of Openfire's API in YAML.
#[endpoint(GET "/plugins/restapi/v1/openapi.yaml", DOCUMENT, access(Access::Document))]
async fn openfire_yaml(call: &Call) -> Document {
    Document("application/yaml", &rendered(call).yaml)
}

/// Read the document of Openfire's API in JSON.
#[endpoint(GET "/plugins/restapi/v1/openapi.json", DOCUMENT)]
async fn openfire_json(call: &Call) -> Document {
    Document("application/json", &rendered(call).json)
}

/// Read the document of Hearth's API in YAML.
#[endpoint(GET "/hearth/v1/openapi.yaml", DOCUMENT, access(Access::Document))]
async fn hearth_yaml(call: &Call) -> Document {
    Document("application/yaml", &rendered(call).yaml)
}

/// Read the document of Hearth's API in JSON.
#[endpoint(GET "/hearth/v1/openapi.json", DOCUMENT)]
async fn hearth_json(call: &Call) -> Document {
    Document("application/json", &rendered(call).json)
}
