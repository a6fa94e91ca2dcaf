//! An error and its sources as one text: for a job's last error, and for its traceback.

use std::error::Error;
use std::iter::successors;
use std::panic::Location;

use crate::model::operation::work::limits::MAX_ERROR;

/// How many sources are read. A chain can be a circle.
const DEEPEST: usize = 1_000;
/// How many of the innermost sources are named.
const INNERMOST: usize = 8;
/// The most bytes of a file's path.
const LONGEST_PATH: usize = 150;
const GAP: &str = "…";

/// `outer: inner: cause (at FILE:LINE)`. Long texts are shortened, so that they cannot push the cause out.
pub(super) fn describe(error: &dyn Error, place: &Location<'_>) -> String {
    let mut texts = texts_of(error);
    // Many errors end with the text of their source.
    for inner in 1..texts.len() {
        if let Some(own) = texts[inner - 1].strip_suffix(&format!(": {}", texts[inner])) {
            texts[inner - 1] = own.to_owned();
        }
    }
    texts.dedup();
    if texts.len() > INNERMOST + 2 {
        texts.drain(2..texts.len() - INNERMOST);
        GAP.clone_into(&mut texts[1]);
    }
    let at = |file| format!(" (at {}:{})", shortened(file, LONGEST_PATH), place.line());
    let place = file_of(place).map(at).unwrap_or_default();
    let mut room = MAX_ERROR - place.len() - 2 * (texts.len() - 1);
    let mut longest_first: Vec<_> = texts.iter_mut().collect();
    longest_first.sort_by_key(|text| std::cmp::Reverse(text.len()));
    // Each text gets an equal share of what the shorter ones have left.
    while let Some(text) = longest_first.pop() {
        *text = shortened(text, room / (longest_first.len() + 1));
        room -= text.len();
    }
    texts.join(": ") + &place
}

/// The same in full, with a line for each source.
pub(super) fn chain(error: &dyn Error, place: &Location<'_>) -> String {
    let place = file_of(place).map(|_| format!("\n    at {place}")).unwrap_or_default();
    texts_of(error).join("\ncaused by: ") + &place
}

fn texts_of(error: &dyn Error) -> Vec<String> {
    successors(Some(error), |&error| error.source())
        .take(DEEPEST)
        .map(ToString::to_string)
        .collect()
}

/// None after `map_err(Release::from)`, whose caller is the standard library.
fn file_of<'a>(place: &'a Location<'_>) -> Option<&'a str> {
    Some(place.file()).filter(|file| !file.contains("library/core/src/"))
}

/// Both ends of a text, in `most` bytes.
pub(super) fn shortened(text: &str, most: usize) -> String {
    if text.len() <= most {
        return text.to_owned();
    }
    let half = (most - GAP.len()) / 2;
    let (head, tail) = (text.floor_char_boundary(half), text.ceil_char_boundary(text.len() - half));
    [&text[..head], GAP, &text[tail..]].concat()
}

#[cfg(test)]
mod tests {
    use std::fmt;

    use super::*;
    use crate::client::Release;

    #[derive(Debug)]
    struct Chain(String, Option<Box<Self>>);

    impl fmt::Display for Chain {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str(&self.0)
        }
    }

    impl Error for Chain {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            Some(self.1.as_deref()?)
        }
    }

    fn fail(texts: &[&str]) -> Result<(), Chain> {
        let Some((outer, inner)) = texts.split_first() else { return Ok(()) };
        Err(Chain((*outer).to_owned(), fail(inner).err().map(Box::new)))
    }

    #[test]
    fn each_source_is_named_once_and_the_place_is_the_callers() {
        let texts = ["no mail: no reply", "no reply", "no reply", "503"];
        let (job, line) = (|| -> Result<(), Release> { Ok(fail(&texts)?) }, line!());
        let expected = format!("no mail: no reply: 503 (at {}:{line})", file!());
        assert_eq!(job(), Err(Release::failed(expected)));
        assert_eq!(fail(&["503"]).map_err(Release::from), Err(Release::failed("503")));
    }

    #[test]
    fn a_traceback_has_each_source_in_full_up_to_its_limit() {
        let (long, line) = ("ü".repeat(2_000), line!() + 1);
        let traceback = |texts| Release::from(fail(texts).unwrap_err()).traceback.0;
        let (few, many) = (["no mail", &long, "503"], [&*long; 9]);
        let expected =
            format!("no mail\ncaused by: {long}\ncaused by: 503\n    at {}:{line}:", file!());
        assert!(traceback(&few).starts_with(&expected));
        let cut = traceback(&many);
        assert!(
            (15_990..=16_000).contains(&cut.len())
                && cut.contains(GAP)
                && cut.contains("ü\n    at ")
        );
    }

    #[test]
    fn the_cause_survives_long_texts_and_long_chains() {
        for depth in [1, 2, 9, 10, 200] {
            let long: Vec<_> = (0..depth).map(|at| format!("{at}{}", "ü".repeat(900))).collect();
            let texts: Vec<_> = long.iter().map(String::as_str).chain(["HTTP 503"]).collect();
            let text = describe(&fail(&texts).unwrap_err(), Location::caller());
            assert!((MAX_ERROR - 10..=MAX_ERROR).contains(&text.len()), "{text}");
            assert!(text.starts_with("0ü") && text.contains("ü: HTTP 503 (at "), "{text}");
        }
    }
}
