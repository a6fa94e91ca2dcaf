//! The page that every replica serves. `build.rs` embeds the files in `assets/`.

use std::sync::LazyLock;

use super::queue_settings::SETTINGS;

const FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// The module `setting-table.js`. `setting-table.d.ts` has its type.
static SETTING_TABLE: LazyLock<String> =
    LazyLock::new(|| format!("export const SETTINGS = {};\n", serde_json::json!(SETTINGS)));

/// The content type and the bytes of a file.
pub(crate) fn file(name: &str) -> Option<(&'static str, &'static [u8])> {
    let bytes = match name {
        "setting-table.js" => SETTING_TABLE.as_bytes(),
        _ => FILES.iter().find(|(known, _)| *known == name)?.1,
    };
    let content_type = match name.rsplit_once('.')?.1 {
        "html" => "text/html; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "svg" => "image/svg+xml",
        _ => return None,
    };
    Some((content_type, bytes))
}
