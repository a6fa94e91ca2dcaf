//! Keeps the pages true: their commands are run. `tests/scripted/manual` checks their links.
//!
//! CONTRIBUTING.md lists the markers that say what is done with a shell block. What needs grpcurl or Python is run by
//! `tests/scripted/outside`.

mod examples;
mod page;
mod settings;
mod shell;

use self::page::pages;

#[test]
fn commands_and_flags_exist() {
    let wrong: Vec<String> = pages().iter().flat_map(examples::unknown_flags).collect();
    assert!(wrong.is_empty(), "`--help` does not know these:\n{}", wrong.join("\n"));
}

/// Each page has a cluster of its own, which its examples use one after the other, as a reader would.
#[test]
fn examples_do_what_the_pages_say() {
    let (mut ran, mut wrong) = (0, Vec::new());
    for page in pages() {
        let (count, differences) = examples::run(&page);
        ran += count;
        wrong.extend(differences);
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(ran >= 10, "only {ran} commands were run");
}
