//! The routes of communication rules.

use hearth_base::scopes::Area;

use super::endpoint::{delete, get, handler, patch, post, put, section, string};
use super::{Route, Section};
use crate::bodies::communication_rules::{
    CommunicationCheck, CommunicationRuleChanges, CommunicationRuleRequest, CommunicationRules,
    CommunicationRulesRequest, CreatedCommunicationRule,
};
use crate::handlers::communication_rules as rules;

const RULES: Section = section("Communication Rules", Area::Groups);

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/communication-rules",
        endpoints: &[
            get(RULES, "List the communication rules", handler!(rules::list))
                .gives_json::<CommunicationRules>()
                .keyed_by("id"),
            post(RULES, "Add a communication rule", handler!(rules::add))
                .takes_json::<CommunicationRuleRequest>()
                .gives_json::<CreatedCommunicationRule>()
                .refusals(&[404]),
            put(
                RULES,
                "Replace all communication rules",
                handler!(rules::replace),
            )
            .takes_json::<CommunicationRulesRequest>()
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/communication-rules/check",
        endpoints: &[get(
            RULES,
            "Check whether one user may contact another",
            handler!(rules::check),
        )
        .query(&[
            string("from", "The sender, by name or by JID. Required"),
            string("to", "The recipient, by name or by JID. Required"),
        ])
        .gives_json::<CommunicationCheck>()
        .refusals(&[404])],
    },
    Route {
        path: "/communication-rules/{rule}",
        endpoints: &[
            patch(
                RULES,
                "Change or move a communication rule",
                handler!(rules::update),
            )
            .takes_json::<CommunicationRuleChanges>()
            .refusals(&[404]),
            delete(
                RULES,
                "Delete a communication rule",
                handler!(rules::delete),
            )
            .refusals(&[404]),
        ],
    },
];
