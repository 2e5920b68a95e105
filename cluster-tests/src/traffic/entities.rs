//! Translates operations on keys into API requests, and responses into outcomes.

use serde_json::{Value, json};

use crate::history::{Action, Cell, Outcome};
use crate::rest::{BASE, Response};

/// What a key names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntityKind {
    /// A system property.
    Property,
    /// A user. The value is in the name, the e-mail address and a property.
    User,
    /// A chat room. The value is in the natural name and the description.
    Room,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub method: &'static str,
    pub target: String,
    /// JSON, or empty.
    pub body: String,
}

/// How a response is interpreted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResponseClass {
    Outcome(Outcome),
    /// The outcome is not known yet. Retry at any node.
    Retry,
    /// A correct server never responds like this.
    Unexpected(String),
}

/// The text of a value. No such text is part of another one.
pub fn text(value: u64) -> String {
    format!("v{value:09}")
}

/// The value of such a text.
pub fn value(text: &str) -> Option<u64> {
    text.strip_prefix('v')
        .filter(|digits| digits.len() == 9)?
        .parse()
        .ok()
}

impl EntityKind {
    /// Operations to choose from. Frequent ones are listed several times.
    pub fn actions(self, value: u64) -> [Action; 8] {
        let (put, create, update, delete, get) = (
            Action::Put(value),
            Action::Create(value),
            Action::Update(value),
            Action::Delete,
            Action::Get,
        );
        match self {
            Self::Property => [put, put, update, delete, get, get, get, get],
            Self::User => [create, create, update, update, delete, get, get, get],
            Self::Room => [put, put, put, delete, get, get, get, get],
        }
    }

    pub fn request(self, key: &str, act: Action) -> Request {
        let (method, whole) = match (self, act) {
            (_, Action::Get) => ("GET", false),
            (_, Action::Delete) => ("DELETE", false),
            (_, Action::Update(_)) => ("PUT", false),
            (_, Action::Put(_) | Action::Create(_)) => ("POST", true),
        };
        let body = match act {
            Action::Put(value) | Action::Create(value) | Action::Update(value) => {
                self.entity(key, value, whole).to_string()
            }
            Action::Get | Action::Delete => String::new(),
        };
        let all = match self {
            Self::Property => "/system/properties",
            Self::User => "/users",
            Self::Room => "/chatrooms",
        };
        Request {
            method,
            target: if whole {
                format!("{BASE}{all}")
            } else {
                format!("{BASE}{all}/{key}")
            },
            body,
        }
    }

    fn entity(self, key: &str, value: u64, whole: bool) -> Value {
        let value = text(value);
        match self {
            Self::Property => json!({"key": key, "value": value}),
            Self::Room => {
                json!({"roomName": key, "naturalName": value, "description": value, "persistent": true})
            }
            Self::User => {
                let mut user = json!({"username": key, "name": value, "email": format!("{value}@example.org"), "properties": [{"key": "k", "value": value}]});
                if whole {
                    user["password"] = "secret".into();
                }
                user
            }
        }
    }

    pub fn classify(self, act: Action, response: &Response) -> ResponseClass {
        let unexpected = || {
            ResponseClass::Unexpected(format!(
                "{act:?} of a {self:?} is answered {}: {}",
                response.status,
                String::from_utf8_lossy(&response.body)
            ))
        };
        match (act, response.status) {
            (_, 408 | 503) => ResponseClass::Retry,
            (Action::Get, 404) => ResponseClass::Outcome(Outcome::Read(None)),
            (Action::Get, 200) => self.cell(response).map_or_else(unexpected, |cell| {
                ResponseClass::Outcome(Outcome::Read(cell))
            }),
            (Action::Put(_) | Action::Create(_), 201)
            | (Action::Update(_) | Action::Delete, 200) => ResponseClass::Outcome(Outcome::Done),
            (Action::Create(_), 409) | (Action::Update(_) | Action::Delete, 404) => {
                ResponseClass::Outcome(Outcome::Refused)
            }
            _ => unexpected(),
        }
    }

    /// The value of an entity, or `None` if its fields have different ones.
    fn cell(self, response: &Response) -> Option<Cell> {
        let entity: Value = serde_json::from_slice(&response.body).ok()?;
        let fields = match self {
            Self::Property => vec![&entity["value"]],
            Self::Room => vec![&entity["naturalName"], &entity["description"]],
            Self::User => vec![
                &entity["name"],
                &entity["email"],
                &entity["properties"][0]["value"],
            ],
        };
        let read = |field: &&Value| {
            field
                .as_str()
                .map(|text| text.trim_end_matches("@example.org"))
                .and_then(value)
        };
        let values: Option<Vec<_>> = fields.iter().map(read).collect();
        values
            .filter(|values| values.windows(2).all(|two| two[0] == two[1]))
            .map(|values| values.first().copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(status: u16, body: &str) -> Response {
        Response {
            status,
            headers: Vec::new(),
            body: body.into(),
        }
    }

    #[test]
    fn values_are_read_as_they_are_written() {
        assert_eq!(
            (
                text(7).as_str(),
                value("v000000007"),
                value("v7"),
                value("x")
            ),
            ("v000000007", Some(7), None, None)
        );
        for kind in [EntityKind::Property, EntityKind::User, EntityKind::Room] {
            let entity = kind.entity("k", 7, true).to_string();
            assert_eq!(
                kind.classify(Action::Get, &response(200, &entity)),
                ResponseClass::Outcome(Outcome::Read(Some(7)))
            );
        }
    }

    #[test]
    fn a_partly_written_entity_is_an_error() {
        let torn = r#"{"naturalName":"v000000001","description":"v000000002"}"#;
        assert!(matches!(
            EntityKind::Room.classify(Action::Get, &response(200, torn)),
            ResponseClass::Unexpected(_)
        ));
    }

    #[test]
    fn only_a_definite_response_is_an_outcome() {
        assert_eq!(
            EntityKind::User.classify(Action::Create(1), &response(409, "")),
            ResponseClass::Outcome(Outcome::Refused)
        );
        assert_eq!(
            EntityKind::User.classify(Action::Create(1), &response(503, "")),
            ResponseClass::Retry
        );
        assert_eq!(
            EntityKind::Room.classify(Action::Delete, &response(404, "")),
            ResponseClass::Outcome(Outcome::Refused)
        );
        for status in [200, 400, 401, 404, 422, 429, 500] {
            assert!(
                matches!(
                    EntityKind::Room.classify(Action::Put(1), &response(status, "")),
                    ResponseClass::Unexpected(_)
                ),
                "{status}"
            );
        }
    }
}
