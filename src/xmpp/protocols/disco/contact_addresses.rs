//! The contact addresses in the server's service discovery information (XEP-0157).

use hearth_service::properties::catalog;
use hearth_state::State;
use hearth_xml::Element;
use hearth_xml::forms::result_form;
use hearth_xml::ns;

/// The form with the configured addresses, or `None` if there are none.
pub(crate) fn form(state: &State) -> Option<Element> {
    let properties = [
        ("abuse-addresses", &catalog::CONTACT_ABUSE),
        ("admin-addresses", &catalog::CONTACT_ADMIN),
        ("feedback-addresses", &catalog::CONTACT_FEEDBACK),
        ("sales-addresses", &catalog::CONTACT_SALES),
        ("security-addresses", &catalog::CONTACT_SECURITY),
        ("status-addresses", &catalog::CONTACT_STATUS),
        ("support-addresses", &catalog::CONTACT_SUPPORT),
    ];
    let fields = properties.into_iter().filter_map(|(name, property)| {
        let uris: Vec<String> = property.get(state).iter().map(str::to_owned).collect();
        (!uris.is_empty()).then_some((name, "list-multi", uris))
    });
    let fields: Vec<_> = fields.collect();
    (!fields.is_empty()).then(|| result_form(ns::SERVER_INFO, fields))
}
