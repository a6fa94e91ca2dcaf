//! A page: its text, headings and blocks.

use std::fs;
use std::path::{Path, PathBuf};

/// The project's folder.
pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// A page of the documentation.
pub(crate) struct Page {
    /// From the project's folder.
    pub(crate) path: PathBuf,
    pub(crate) text: String,
}

/// A block of code.
pub(crate) struct Block {
    /// The line at which it begins, from 1.
    pub(crate) line: usize,
    pub(crate) language: String,
    /// The comment on the line before it, without its brackets.
    pub(crate) marker: Option<String>,
    /// Its lines, without what the whole block is indented by.
    pub(crate) lines: Vec<String>,
}

/// The pages in the project's folder, and all below `docs`.
pub(crate) fn pages() -> Vec<Page> {
    let (mut paths, mut folders) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(folder) = folders.pop() {
        for file in fs::read_dir(root().join(&folder)).unwrap() {
            let path = folder.join(file.unwrap().file_name());
            if path.starts_with("docs") && root().join(&path).is_dir() {
                folders.push(path);
            } else {
                paths.push(path);
            }
        }
    }
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "md"));
    paths.sort();
    paths.iter().map(Page::read).collect()
}

impl Page {
    pub(crate) fn read(path: impl AsRef<Path>) -> Self {
        let path = path.as_ref().to_owned();
        let text = fs::read_to_string(root().join(&path))
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        Self { path, text }
    }

    /// Where a line is, for people.
    pub(crate) fn at(&self, line: usize) -> String {
        format!("{}:{line}", self.path.display())
    }

    /// Its blocks of code.
    pub(crate) fn blocks(&self) -> Vec<Block> {
        let mut blocks = Vec::new();
        let (mut lines, mut before) = ((1..).zip(self.text.lines()), "");
        while let Some((line, text)) = lines.next() {
            if let Some(language) = text.trim_start().strip_prefix("```") {
                let indent = text.len() - text.trim_start().len();
                let comment = before.trim().strip_prefix("<!-- ");
                let marker = comment.and_then(|rest| rest.strip_suffix(" -->")).map(str::to_owned);
                let inside = lines.by_ref().map(|(_, text)| text.get(indent..).unwrap_or_default());
                let inside = inside.take_while(|text| *text != "```").map(str::to_owned).collect();
                blocks.push(Block { line, language: language.to_owned(), marker, lines: inside });
            }
            before = text;
        }
        blocks
    }

    /// Its lines outside of blocks of code, with their numbers.
    pub(crate) fn prose(&self) -> impl Iterator<Item = (usize, &str)> {
        let mut inside = false;
        (1..).zip(self.text.lines()).filter(move |(_, text)| {
            let fence = text.trim_start().starts_with("```");
            inside ^= fence;
            !inside && !fence
        })
    }
}
