//! External components (XEP-0114): `/hearth/v1/components`.

use hearth_base::jid::Domain;
use hearth_state::State;
use hearth_state::components::Component;
use hearth_state::services::label;

use crate::bodies::DateTime;
use crate::bodies::components as body;
use crate::bodies::components::{ComponentRequest, ComponentSecret, Components};
use crate::handlers::prelude::*;

struct ComponentName {
    domain: Domain,
    /// As the client wrote it, which errors repeat.
    text: String,
}

impl Segment for ComponentName {
    const PARAMETER: Parameter =
        Parameter::text("component", "An external component, by name or by domain").example("irc");

    fn parse(text: &str, call: &Call) -> Result<Self> {
        let domain = call.service.components.domain_of(text);
        Ok(Self {
            domain: domain.ok_or_else(|| ComponentNotFound.about(text))?,
            text: text.to_owned(),
        })
    }
}

impl ComponentName {
    fn missing(&self) -> impl Fn(&ServiceError) -> Option<ApiError> {
        |error| {
            matches!(error, ServiceError::Refused(Refusal::ComponentNotFound(_)))
                .then(|| ComponentNotFound.about(&self.text))
        }
    }
}

fn item(Path(name): Path<ComponentName>) -> Item {
    Item::Component(name.domain)
}

/// List external components.
///
/// `node` and `connectedSince` are null while a component is disconnected. Messages to it then wait, for at most
/// `xmpp.component.queue.seconds`, and `queued` is their number.
#[endpoint(GET "/hearth/v1/components", COMPONENTS, key("name"))]
async fn list(call: &Call) -> Result<JsonListing<Components>> {
    let state = call.state().await?;
    let all = state.components.iter();
    let all = all.map(|(domain, component)| entity(call, &state, domain, component));
    let components = all.collect();
    Ok(JsonListing(Components { components }))
}

/// Read an external component.
///
/// # Errors
/// - `ComponentNotFound`
#[endpoint(GET "/hearth/v1/components/{component}", COMPONENTS, version(item))]
async fn get(call: &Call, Path(name): Path<ComponentName>) -> Result<Json<body::Component>> {
    let state = call.state().await?;
    let component = state.components.get(&name.domain);
    let component = component.ok_or_else(|| ComponentNotFound.about(&name.text))?;
    Ok(Json(entity(call, &state, &name.domain, component)))
}

/// Register an external component.
///
/// `name` is a label such as `irc`, which stands for `irc.example.org`, or a subdomain in full. `secret` has 1 to 256
/// characters.
///
/// ```json
/// {"name": "irc", "secret": "k7Qw2mZp9vXc4LtB"}
/// ```
///
/// # Errors
/// - `DomainInUse`
/// - `TooMany`: there are 100 components already.
#[endpoint(POST "/hearth/v1/components", COMPONENTS)]
async fn create(call: &Call, Json(body): Json<ComponentRequest>) -> Result<Created> {
    let components = &call.service.components;
    components
        .create(&call.caller, &body.name, &body.secret, body.upload)
        .await?;
    Ok(Created(Done))
}

/// Change an external component.
///
/// Changes the fields that the body has. A `secret` that differs from the old one closes the component's connection;
/// its queued messages are kept. `upload` allows or forbids the use of the upload service.
///
/// ```json
/// {"secret": "r3Hn8sYd5fJa6GuE"}
/// ```
///
/// # Errors
/// - `ComponentNotFound`
#[endpoint(PUT "/hearth/v1/components/{component}", COMPONENTS, version(item))]
async fn update(
    call: &Call,
    Path(name): Path<ComponentName>,
    Json(body): Json<ComponentSecret>,
) -> Result<Done> {
    let components = &call.service.components;
    let changed = components.update(&call.caller, &name.text, body.secret.as_ref(), body.upload);
    changed.await.reword(name.missing())?;
    Ok(Done)
}

/// Delete an external component.
///
/// Closes the component's connection, and discards the messages that wait for it.
///
/// # Errors
/// - `ComponentNotFound`
#[endpoint(DELETE "/hearth/v1/components/{component}", COMPONENTS, version(item))]
async fn delete(call: &Call, Path(name): Path<ComponentName>) -> Result<Done> {
    let deleted = call.service.components.delete(&call.caller, &name.text);
    deleted.await.reword(name.missing())?;
    Ok(Done)
}

fn entity(call: &Call, state: &State, domain: &Domain, component: &Component) -> body::Component {
    // In a request, a name with a dot is a whole domain.
    let name = match label(domain, call.service.domain()) {
        labels if labels.contains('.') => domain.as_str(),
        label => label,
    };
    let connection = state.component_connection(domain);
    body::Component {
        name: name.to_owned(),
        domain: domain.to_string(),
        created: DateTime(component.created),
        upload: component.may_upload,
        connected: connection.is_some(),
        node: connection.map(|connection| connection.endpoint.node.to_string()),
        connected_since: connection.map(|connection| DateTime(connection.opened)),
        queued: component.queue.len(),
    }
}
