//! Chat services.

use crate::entities::codec::describe::{entity, list, readable};

entity! {
    /// A service that holds chat rooms.
    pub struct ChatService("chatService") {
        /// The subdomain label, such as `conference`.
        service_name: Option<String> => element("serviceName"),
        /// What the service is for.
        description: Option<String> => element("description"),
        /// Whether the service is hidden from service discovery.
        hidden: bool => element("hidden"),
    }
}

list! {
    /// A list of chat services.
    pub struct ChatServices("chatServices") {
        // COMPAT(openfire): the key is singular in JSON.
        /// The services.
        services: Vec<ChatService> => bare("chatService", "chatService")
    } of ChatService
}

readable!(ChatService);
