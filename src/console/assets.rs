//! The stylesheet, script and icon. Their names contain a content hash, so they can be cached
//! forever.

use std::borrow::Cow;
use std::io::read_to_string;
use std::sync::LazyLock;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header;
use data_encoding::HEXLOWER;
use flate2::read::GzDecoder;
use sha2::{Digest, Sha256};

use crate::http::headers;

pub(crate) struct Asset {
    pub name: String,
    content_type: &'static str,
    content: Cow<'static, str>,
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
    let content =
        uplot_file("uPlot.min.css").unwrap_or_default() + include_str!("assets/charts.css");
    Asset::new("charts", "css", "text/css; charset=utf-8", content)
});
pub(crate) static CHART_LIBRARY: LazyLock<Asset> = LazyLock::new(|| {
    let content = uplot_file("uPlot.iife.min.js").unwrap_or_default();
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

/// A file of the chart library. The archive is the output of `npm pack uplot`, so its checksum can be compared
/// with the registry's. To update it, also replace the two files beside it and the version in `deploy/notices.py`.
fn uplot_file(name: &str) -> Option<String> {
    const PACKAGE: &[u8] = include_bytes!("assets/uplot/uplot-1.6.32.tgz");
    let mut archive = tar::Archive::new(GzDecoder::new(PACKAGE));
    let mut entries = archive.entries().ok()?.flatten();
    let entry = entries.find(|entry| entry.path().is_ok_and(|path| path.ends_with(name)))?;
    read_to_string(entry).ok()
}

impl Asset {
    fn new(
        name: &str,
        extension: &str,
        content_type: &'static str,
        content: impl Into<Cow<'static, str>>,
    ) -> Self {
        let content = content.into();
        let hash = HEXLOWER.encode(&Sha256::digest(&*content));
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

    pub(crate) fn response(&'static self) -> HttpResponse {
        headers::response(StatusCode::OK)
            .insert_header((header::CACHE_CONTROL, "public, max-age=31536000, immutable"))
            .content_type(self.content_type)
            .body(&*self.content)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chart_library_is_unpacked_and_matches_its_type_declarations() {
        assert!(CHART_LIBRARY.content.contains("var uPlot="));
        assert!(CHART_STYLE.content.starts_with(".uplot"));
        let declarations = include_str!("assets/uplot/uPlot.d.ts");
        assert_eq!(uplot_file("uPlot.d.ts").as_deref(), Some(declarations));
    }

    #[test]
    fn style_and_script_are_small() {
        let size = STYLE.content.len() + SCRIPT.content.len();
        assert!(size < 40 * 1024, "{size} bytes");
    }
}
