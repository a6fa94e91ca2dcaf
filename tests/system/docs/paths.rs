//! Links between pages, and the paths that pages name.

use super::page::{Page, root};

/// The folders whose files pages name from the project's folder.
const FOLDERS: [&str; 9] =
    [".ci/", ".fuzz/", "benches/", "deploy/", "docs/", "examples/", "proto/", "src/", "tests/"];

/// The links and paths of a page that lead nowhere.
pub(crate) fn broken(page: &Page) -> Vec<String> {
    let mut broken = Vec::new();
    for (line, text) in page.prose() {
        for link in links(text).filter(|link| !leads_somewhere(page, link)) {
            broken.push(format!("{}: link to {link}", page.at(line)));
        }
        // What is between backticks: every other part.
        for path in text.split('`').skip(1).step_by(2).filter(|code| is_path(code)) {
            if !root().join(path).exists() {
                broken.push(format!("{}: {path}", page.at(line)));
            }
        }
    }
    broken
}

/// The targets of a line's links.
fn links(text: &str) -> impl Iterator<Item = &str> {
    text.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0))
}

fn leads_somewhere(page: &Page, link: &str) -> bool {
    if link.contains("://") {
        return true;
    }
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = match path {
        "" => page.path.clone(),
        path => page.path.with_file_name(path),
    };
    let exists = root().join(&target).exists();
    exists && (anchor.is_empty() || Page::read(target).anchors().iter().any(|it| it == anchor))
}

fn is_path(code: &str) -> bool {
    let plain = |letter: char| letter.is_alphanumeric() || "/._-".contains(letter);
    FOLDERS.iter().any(|folder| code.starts_with(folder)) && code.chars().all(plain)
}
