//! Finds the state machine's comparisons of levels in its source.

use std::fs;
use std::path::Path;

use super::flips::Case;

/// The highest level that has recorded logs. A comparison that tells it from the next one is free until that is released.
const RECORDED: u8 = 5;

/// A comparison with a level that is named by its release, such as `level >= Level::V0_4`.
pub(crate) struct Comparison {
    /// The last level with the earlier rule, and the first one with the later rule.
    pub(crate) cases: [Case; 2],
    /// Its line, without the indentation.
    pub(crate) text: String,
}

pub(crate) fn all() -> Vec<Comparison> {
    let mut found = Vec::new();
    search("src/core/jobs/queue", &mut found);
    search("src/model/types.rs", &mut found);
    found
}

/// `path` is relative to the crate, as the compiler names files.
fn search(path: &str, found: &mut Vec<Comparison>) {
    let whole = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    if whole.is_dir() {
        let names = fs::read_dir(whole).unwrap().map(|it| it.unwrap().file_name());
        let mut names = Vec::from_iter(names.map(|it| it.into_string().unwrap()));
        names.retain(|name| !name.starts_with("tests"));
        names.sort();
        return names.iter().for_each(|name| search(&format!("{path}/{name}"), found));
    }
    let (source, file) = (fs::read_to_string(whole).unwrap(), &*path.to_owned().leak());
    for (text, line) in source.lines().take_while(|it| !it.ends_with("mod tests {")).zip(1..) {
        let code = text.split("//").next().unwrap();
        let words = Vec::from_iter(code.split_whitespace());
        let levels = words.array_windows().filter_map(|[sign, level]| first_level(sign, level));
        found.extend(levels.filter(|level| *level <= RECORDED).map(|level| Comparison {
            cases: [level - 1, level].map(|level| Case { file, line, level }),
            text: text.trim().to_owned(),
        }));
    }
}

/// The first level for which the result is not that of the level before.
fn first_level(sign: &str, operand: &str) -> Option<u8> {
    let mut digits = operand.strip_prefix("Level::V0_")?.split(|it: char| !it.is_ascii_digit());
    let level = digits.next()?.parse::<u8>().ok()? - 1;
    match sign {
        "<" | ">=" => Some(level),
        "<=" | ">" => Some(level + 1),
        _ => None,
    }
}
