//! The Federation section: the links to other servers, a connection test, and the rules for domains.

use std::cmp::Reverse;
use std::net::SocketAddr;

use hearth_base::jid::Domain;
use hearth_service::federation::{CheckedStep, LinkReport, POLICIES, link_reports, policy_name};
use hearth_service::pagination::FieldType;
use hearth_service::properties::FEDERATION_IS_OPEN;
use hearth_service::users::lookup::SearchTerms;
use hearth_state::Item;
use hearth_state::federation::{LinkState, Policy, Rule};
use maud::{Markup, html};
use serde_json::Value;

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::ui::confirm::Confirmation;
use crate::ui::edit_conflict;
use crate::ui::format::{count, id, number, time};
use crate::ui::listing::{Fields, Listing, Row, search};

const PAGE: &str = "federation";
const MAX_SHOWN_LINKS: usize = 50;

impl Row for (&Domain, &Rule) {
    const FIELDS: Fields = &[
        ("domain", FieldType::Text),
        ("policy", FieldType::Text),
        ("dialback", FieldType::Boolean),
    ];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, name: &str) -> Value {
        let (domain, rule) = self;
        match name {
            "domain" => domain.as_str().into(),
            "policy" => policy_name(rule.policy).into(),
            _ => rule.dialback.into(),
        }
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    Ok(page(call, Markup::default()).await)
}

/// `outcome` is the result of the check that was just submitted.
async fn page(call: &Call, outcome: Markup) -> PageContent {
    let rules = rules(call).await;
    let main = html! {
        h1 { "Federation " small { "other XMPP servers and push services" } }
        (call.block("gateways", gateway_notice(call)))
        (outcome)
        h2 { "Links" }
        (call.block("links", links(call)))
        (call.form("form", PAGE, "check", html! {
            label for="checked" { "Domain to check" }
            input id="checked" name="checked" value=(call.form.get("checked")) required autocomplete="off" autocapitalize="none" spellcheck="false" aria-describedby="checked-hint";
            p.hint id="checked-hint" { "Connects from this node, and shows the step that fails. This can take 25 seconds." }
            (call.button("", "Check the connection"))
        }))
        h2 { "Rules" }
        (rules)
        (call.form("form", PAGE, "set", rule_fields(call)))
    };
    PageContent::new("Federation", main)
}

fn gateway_notice(call: &Call) -> Markup {
    html! {
        @if !call.state.is_federating() {
            p.notice { span { "Federation is off, because no node is a gateway: " code { "[federation] listen" } " is not set in the configuration of any node." } }
        } @else if call.state.link_owner().is_none() {
            p.notice.bad { span { "All gateways are down. Messages to other servers wait until one returns." } }
        }
    }
}

/// Failed links come first, then those with the longest queues.
fn links(call: &Call) -> Markup {
    let mut links = link_reports(&call.state);
    links.sort_by_key(|link| Reverse((matches!(link.state, LinkState::Failed(_)), link.queued)));
    let hidden = links.len().saturating_sub(MAX_SHOWN_LINKS);
    links.truncate(MAX_SHOWN_LINKS);
    html! {
        @if links.is_empty() { p.empty { "There are no links. One is opened when there is something to send." } } @else {
            div.scroll { table {
                thead { tr { th { "Domain" } th { "State" } th.n { "Queued" } th { "Connection or last error" } } }
                tbody { @for link in &links { (link_row(link)) } }
            } }
        }
        @if hidden > 0 { p.quiet { (count(hidden, "more link is", "more links are")) " listed by " code { "hearth federation links" } "." } }
    }
}

fn link_row(link: &LinkReport) -> Markup {
    let (class, mark) = match link.state {
        LinkState::Connected { .. } => ("good", "●"),
        LinkState::Failed(_) => ("bad", "■"),
        LinkState::Idle => ("quiet", "○"),
    };
    html! {
        tr {
            td.mono { b { (link.id.remote.as_str()) } br; span.quiet { "from " (link.id.local.as_str()) } }
            td.keep {
                span class=(class) aria-hidden="true" { (mark) } " " (link.state_name())
                @if let Some(since) = link.since { br; span.quiet { "since " (time(since)) } }
            }
            td.n {
                (number(link.queued as u64))
                @if let Some(oldest) = link.oldest { br; span.quiet { "since " (time(oldest)) } }
            }
            td { @match &link.state {
                LinkState::Connected { address, authentication, .. } => {
                    (SocketAddr::from(*address).to_string()) ", authenticated by " (authentication.name())
                },
                LinkState::Failed(failure) => { b { (failure.step.name()) ": " } (&*failure.message) },
                LinkState::Idle => { "–" },
            } }
        }
    }
}

fn policy_label(policy: Policy) -> &'static str {
    match policy {
        Policy::Allow => "Allow",
        Policy::Deny => "Deny",
        Policy::Push => "Push notifications only",
    }
}

async fn rules(call: &Call) -> Markup {
    let rows = |after: &str, words| {
        let (after, words) = (after.to_owned(), SearchTerms::new(words));
        let rules = call.state.federation.rules();
        let rules = rules.skip_while(move |(domain, _)| domain.as_str() <= after.as_str());
        rules.map(move |rule| {
            words
                .matches_fields([Some(rule.0.as_str())])
                .then_some(rule)
        })
    };
    let (listing, find) = (
        Listing::read(call, PAGE, rows).await,
        call.query.get("find"),
    );
    let others = match FEDERATION_IS_OPEN.get(&call.state) {
        true => "allowed",
        false => "denied",
    };
    html! {
        p {
            "A rule covers the subdomains of its domain, and the most specific one applies. All other domains are "
            (call.anchor("topic?name=federation", others)) "."
        }
        div.tools { (search(call, PAGE, "Domain")) (listing.new_rows_button()) }
        @if listing.rows.is_empty() {
            p.empty { @if find.is_empty() { "There are no rules." } @else { "No rule matches “" (find) "”." } }
        } @else {
            div.scroll { table {
                thead { tr {
                    (listing.column(call, "", "domain", "Domain")) (listing.column(call, "", "policy", "Policy"))
                    th { "Valid certificate" } th { span.unseen { "Actions" } }
                } }
                tbody { @for (domain, rule) in &listing.rows {
                    tr id=(call.row(id("rule", domain))) {
                        td.mono { b { (domain.as_str()) } }
                        (call.cell(&id("policy", domain), "", policy_label(rule.policy)))
                        (call.cell(&id("dialback", domain), "", if rule.dialback { "optional (dialback)" } else { "required" }))
                        td { (call.action_button(PAGE, "delete", &[("rule", domain.as_str())], "Delete…")) }
                    }
                } }
            } }
        }
        (listing.pagination(call))
    }
}

fn rule_fields(call: &Call) -> Markup {
    html! {
        (edit_conflict::hidden_field(""))
        label for="domain" { "Domain" }
        input id="domain" name="domain" value=(call.form.get("domain")) required autocomplete="off" autocapitalize="none" spellcheck="false" aria-describedby="domain-hint";
        p.hint id="domain-hint" { "If the domain already has a rule, you are asked before it is replaced." }
        label for="policy" { "Policy" }
        select id="policy" name="policy" { @for (name, policy) in POLICIES {
            option value=(name) selected[call.form.get("policy") == name] { (policy_label(policy)) }
        } }
        label.tick { input type="checkbox" name="dialback" checked[call.form.has("dialback")]; "Accept this server without a valid certificate (dialback)" }
        (call.button("main", "Add the rule"))
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    match call.form.get("do") {
        "set" => set_rule(call).await,
        "delete" => delete_rule(call).await,
        "check" => {
            let domain = call.form.get("checked").trim();
            let steps = call.service().federation.check(domain).await?;
            Ok(FormOutcome::Render(
                page(call, check_report(domain, &steps)).await,
            ))
        }
        _ => Err(PageError::unknown_form()),
    }
}

async fn set_rule(call: &Call) -> Result<FormOutcome> {
    let domain = call.form.get("domain").trim();
    let chosen = POLICIES
        .into_iter()
        .find(|(name, _)| *name == call.form.get("policy"));
    let (_, policy) = chosen.ok_or_else(|| PageError::invalid("Choose a policy."))?;
    let rule = Rule {
        policy,
        dialback: call.form.has("dialback"),
    };
    let mut caller = call.caller();
    // The service reports an invalid domain.
    if let Ok(domain) = Domain::parse(domain) {
        if let Some(old) = call.state.federation.rule(&domain)
            && !call.is_confirmed()
            && !call.was_applied()
        {
            return Ok(confirm_replacement(call, &domain, [old, &rule]));
        }
        caller = edit_conflict::unless_changed(call, Item::FederationRule(domain))?;
    }
    let federation = &call.service().federation;
    federation.set_rule(&caller, domain, rule).await?;
    Ok(FormOutcome::flash(
        PAGE,
        format!("The rule for {domain} was saved."),
    ))
}

fn confirm_replacement(call: &Call, domain: &Domain, [old, new]: [&Rule; 2]) -> FormOutcome {
    let describe = |rule: &Rule| html! { b { (policy_label(rule.policy)) } @if rule.dialback { " with dialback" } };
    let version = edit_conflict::version(call, &Item::FederationRule(domain.clone()));
    let mut fields = vec![
        ("domain", domain.as_str()),
        ("policy", policy_name(new.policy)),
        (edit_conflict::VERSION_FIELD, version.as_str()),
    ];
    fields.extend(new.dialback.then_some(("dialback", "on")));
    let question = Confirmation {
        title: format!("Replace the rule for {domain}"),
        consequences: html! { p { "The current rule is " (describe(old)) ". The new one is " (describe(new)) "." } },
        form: (PAGE, "set"),
        fields,
        button: "Replace the rule",
        cancel_url: PAGE.into(),
    };
    question.render(call)
}

async fn delete_rule(call: &Call) -> Result<FormOutcome> {
    let domain = call.form.get("rule");
    if call.is_confirmed() {
        let federation = &call.service().federation;
        federation.delete_rule(&call.caller(), domain).await?;
        return Ok(FormOutcome::flash(
            PAGE,
            format!("The rule for {domain} was deleted."),
        ));
    }
    if call.state.federation.rule(domain).is_none() {
        return Err(PageError::not_found("rule for", domain));
    }
    let parent = domain.split_once('.').map_or("", |(_, parent)| parent);
    let effect = match hearth_service::domains::policy(&call.state, parent) {
        Policy::Allow => "allowed",
        Policy::Deny => "denied",
        Policy::Push => "allowed for push notifications only",
    };
    let question = Confirmation {
        title: format!("Delete the rule for {domain}"),
        consequences: html! { p { "The domain is then " (effect) "." } },
        form: (PAGE, "delete"),
        fields: vec![("rule", domain)],
        button: "Delete the rule",
        cancel_url: PAGE.into(),
    };
    Ok(question.render(call))
}

fn check_report(domain: &str, steps: &[CheckedStep]) -> Markup {
    let has_passed = steps.iter().all(|step| step.is_ok);
    html! {
        h2 { "The check of " (domain) @if has_passed { " succeeded" } @else { " failed" } }
        div.scroll { table {
            thead { tr { th { "Step" } th { "Result" } } }
            tbody { @for step in steps { tr {
                td.keep {
                    @if step.is_ok { span.good role="img" aria-label="Passed" { "● " } }
                    @else { span.bad role="img" aria-label="Failed" { "■ " } }
                    (step.step.name())
                }
                td.rest { (step.message) }
            } } }
        } }
    }
}
