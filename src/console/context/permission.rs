//! Which pages a delegated administrator can see and which forms they can submit.
//!
//! Permissions are enforced when a command is applied. These checks also hide forbidden actions
//! from the pages, so that users do not run into errors.

use actix_web::http::StatusCode;
use hearth_base::scopes::{Area, Scope};

use super::call::Call;
use super::errors::{PageError, Result};

/// The permission that a page or a form requires.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RequiredPermission {
    Nothing,
    Scope(Scope),
    /// An administrator, also one with an expiry or allowed addresses.
    AnyAdministrator,
    /// An administrator without limits.
    Administrator,
}

pub(crate) const fn read(area: Area) -> RequiredPermission {
    let writes = false;
    RequiredPermission::Scope(Scope { area, writes })
}

pub(crate) const fn write(area: Area) -> RequiredPermission {
    let writes = true;
    RequiredPermission::Scope(Scope { area, writes })
}

impl Call {
    fn has(&self, need: RequiredPermission) -> bool {
        let operator = &self.viewer.operator;
        match need {
            RequiredPermission::Nothing => true,
            RequiredPermission::Scope(scope) => operator.has_scope(scope),
            RequiredPermission::AnyAdministrator => operator.has_administrator_role(),
            RequiredPermission::Administrator => operator.permissions.is_none(),
        }
    }

    pub(crate) fn may_read(&self, area: Area) -> bool {
        self.has(read(area))
    }

    /// Whether the viewer can see the page that a link leads to.
    pub(crate) fn may_open(&self, href: &str) -> bool {
        let name = href.split(['?', '#']).next().unwrap_or_default();
        let page = self.site.page(name.trim_start_matches("./"));
        page.is_none_or(|page| self.has(page.permission))
    }

    /// Whether the viewer can submit this form.
    pub(crate) fn may_send(&self, page: &str, action: &str) -> bool {
        self.has(self.site.form_permission(page, action))
    }

    /// # Errors
    /// 403 if the viewer cannot see this page.
    pub(crate) fn check_page(&self, page: &str) -> Result<()> {
        let permission = self.site.page(page).map(|page| page.permission);
        self.check(permission.unwrap_or(RequiredPermission::Administrator))
    }

    /// # Errors
    /// 503 while the login is read-only, and 403 if the viewer cannot submit this form.
    pub(crate) fn check_form(&self, page: &str, action: &str) -> Result<()> {
        match self.viewer.read_only_reason {
            Some(reason) => Err(PageError::new(StatusCode::SERVICE_UNAVAILABLE, reason)),
            None => self.check(self.site.form_permission(page, action)),
        }
    }

    /// # Errors
    /// 403 if the viewer lacks the permission.
    pub(crate) fn check(&self, need: RequiredPermission) -> Result<()> {
        let text = match need {
            _ if self.has(need) => return Ok(()),
            RequiredPermission::Scope(scope) => format!("This action requires the scope {scope}."),
            _ if self.viewer.operator.has_administrator_role() => {
                "This action requires an administrator whose role has no expiry and no allowed addresses.".into()
            }
            _ => "This action requires full administrator access.".into(),
        };
        Err(PageError::new(StatusCode::FORBIDDEN, text))
    }
}
