//! The stylesheet, script and icon. Their names contain a content hash, so they can be cached
//! forever.

use std::sync::LazyLock;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header;
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use crate::http::headers;

pub(crate) struct Asset {
    pub name: String,
    content_type: &'static str,
    content: &'static str,
}

pub(crate) static STYLE: LazyLock<Asset> = LazyLock::new(|| {
    let content = concat!(
        include_str!("assets/console.css"),
        include_str!("assets/frame.css"),
        include_str!("assets/topology.css")
    );
    Asset::new("console", "css", "text/css; charset=utf-8", content)
});
pub(crate) static SCRIPT: LazyLock<Asset> = LazyLock::new(|| {
    let content = include_str!("assets/console.js");
    Asset::new("console", "js", "text/javascript; charset=utf-8", content)
});
pub(crate) static CHART_STYLE: LazyLock<Asset> = LazyLock::new(|| {
    let content = concat!(
        include_str!("assets/uplot/uPlot.min.css"),
        include_str!("assets/charts.css")
    );
    Asset::new("charts", "css", "text/css; charset=utf-8", content)
});
/// `assets/uplot` has unmodified files of the npm package `uplot`. `deploy/notices.py` names its version.
pub(crate) static CHART_LIBRARY: LazyLock<Asset> = LazyLock::new(|| {
    let content = include_str!("assets/uplot/uPlot.iife.min.js");
    Asset::new("uplot", "js", "text/javascript; charset=utf-8", content)
});
pub(crate) static CHART_SCRIPT: LazyLock<Asset> = LazyLock::new(|| {
    let content = include_str!("assets/charts.js");
    Asset::new("charts", "js", "text/javascript; charset=utf-8", content)
});
pub(crate) static DIRECTORY_SCRIPT: LazyLock<Asset> = LazyLock::new(|| {
    let content = include_str!("assets/directory.js");
    Asset::new("directory", "js", "text/javascript; charset=utf-8", content)
});
pub(crate) static COMPLIANCE_SCRIPT: LazyLock<Asset> = LazyLock::new(|| {
    let content = include_str!("assets/compliance.js");
    Asset::new(
        "compliance",
        "js",
        "text/javascript; charset=utf-8",
        content,
    )
});
pub(crate) static ICON: LazyLock<Asset> = LazyLock::new(|| {
    let content = include_str!("assets/icon.svg");
    Asset::new("icon", "svg", "image/svg+xml", content)
});

impl Asset {
    fn new(name: &str, extension: &str, content_type: &'static str, content: &'static str) -> Self {
        let hash = HEXLOWER.encode(&Sha256::digest(content));
        Self {
            name: format!("{name}-{}.{extension}", &hash[..12]),
            content_type,
            content,
        }
    }

    pub(crate) fn find(name: &str) -> Option<&'static Self> {
        let all: [&'static Self; 8] = [
            &STYLE,
            &SCRIPT,
            &DIRECTORY_SCRIPT,
            &CHART_STYLE,
            &CHART_LIBRARY,
            &CHART_SCRIPT,
            &COMPLIANCE_SCRIPT,
            &ICON,
        ];
        all.into_iter().find(|asset| asset.name == name)
    }

    pub(crate) fn response(&self) -> HttpResponse {
        headers::response(StatusCode::OK)
            .insert_header((header::CACHE_CONTROL, "public, max-age=31536000, immutable"))
            .content_type(self.content_type)
            .body(self.content)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn style_and_script_are_small() {
        let size = STYLE.content.len() + SCRIPT.content.len();
        assert!(size < 40 * 1024, "{size} bytes");
    }
}
