//! The page's files. They are the same for everybody, so they need no token.

use axum::response::{IntoResponse as _, Response};
use hyper::Uri;
use hyper::header::CONTENT_TYPE;

use super::refusal::Refusal;
use crate::server::console;

pub(super) async fn index() -> Response {
    file("index.html")
}

pub(super) async fn asset(uri: Uri) -> Response {
    file(uri.path().rsplit('/').next().unwrap_or_default())
}

fn file(name: &str) -> Response {
    match console::file(name) {
        Some((content_type, bytes)) => ([(CONTENT_TYPE, content_type)], bytes).into_response(),
        None => Refusal::unknown_path(&format!("/assets/{name}")).into_response(),
    }
}
