//! Who may import whom: the layers of ARCHITECTURE.md. A new edge is a decision, made here.
//! And which packages a git checkout shows to cargo.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// Each folder of layers, with its modules from the top down. A module imports only those in later rows.
const LAYERS: &[(&str, &[&str])] = &[
    ("", &["lib main", "cli", "server client", "core net", "model", "test_tools"]),
    (
        "cli::queues::",
        &[
            "send work import export inspect change configure",
            "select",
            "lookup",
            "flags",
            "common",
        ],
    ),
    (
        "server::",
        &["metrics", "api", "monitor console", "runtime", "callers journal queue_settings"],
    ),
    ("net::", &["calls", "proto tls", "codec tasks watched"]),
    (
        "core::",
        &[
            "replica storage",
            "jobs::service",
            "config jobs::cron",
            "jobs::queue messages",
            "jobs::packed jobs::tree blocks counters panics planted",
        ],
    ),
    (
        "core::jobs::queue::",
        &[
            "observe parts",
            "operations",
            "state",
            "admission",
            "tables requests events",
            "items",
            "bodies",
            "frozen",
            "size limits digest",
        ],
    ),
    ("core::messages::", &["event", "wire", "entry"]),
    ("model::", &["operation", "codec", "types", "durations text"]),
];

/// Imports that run downwards, and are still wrong.
const APART: &[(&str, &[&str])] = &[
    ("client", &["core"]),
    ("core::replica", &["core::jobs::queue", "core::jobs::cron", "core::jobs::packed"]),
    ("core::storage", &["core::jobs", "model::operation"]),
    ("core::messages::wire", &["model::operation"]),
    ("server::api", &["core::storage", "core::messages", "core::jobs::service"]),
];

/// Each room of `src/core/replica`, and its doors: the files that other rooms may import.
const DOORS: &[(&str, &[&str])] = &[
    ("ring", &["state"]),
    ("log", &["boundaries", "snapshot"]),
    ("repair", &["handover", "nack"]),
    ("detector", &["peers", "health", "verdict"]),
    ("transfer", &[]),
    ("views", &[]),
    ("catch_up", &["copying", "learner"]),
    ("disk", &[]),
    ("datagrams", &[]),
    ("bodies", &[]),
    ("configuration", &[]),
];

fn is_within(inner: &str, outer: &str) -> bool {
    inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// The row and the name under which a folder lists a file.
fn place<'a>(file: &str, (folder, rows): &(&str, &[&'a str])) -> Option<(usize, &'a str)> {
    let file = file.strip_prefix(folder)?;
    let find = |row: &'a str| row.split(' ').find(|name| is_within(file, name));
    rows.iter().enumerate().find_map(|(number, row)| Some((number, find(row)?)))
}

fn may_import(file: &str, other: &str) -> bool {
    let mut places = LAYERS.iter().filter_map(|it| place(file, it).zip(place(other, it)));
    let mut apart = APART.iter().filter(|it| is_within(file, it.0)).flat_map(|it| it.1);
    places.all(|(from, to)| from == to || from.0 < to.0) && !apart.any(|it| is_within(other, it))
}

#[test]
fn imports_run_down_the_layers() {
    assert!(!may_import("core::jobs::service::calls", "core::replica::ring"));
    assert!(!may_import("server::api", "client") && !may_import("client::worker", "core::config"));
    for (file, imported) in imports_of_the_crate() {
        for folder in LAYERS.iter().filter(|it| file.starts_with(it.0) && file != "core::jobs") {
            assert!(place(&file, folder).is_some(), "{file} is not in LAYERS");
        }
        for other in imported {
            assert!(may_import(&file, &other), "{file} imports {other}");
        }
    }
}

/// For each file of the crate, by its module's path, the files that it imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// Adds the code of each file below a folder, without comments and tests, by its module's path.
fn read_modules(folder: &Path, module: &str, found: &mut BTreeMap<String, String>) {
    for entry in fs::read_dir(folder).expect("a folder of the package") {
        let path = entry.expect("an entry").path();
        let name = path.file_stem().expect("a name").to_string_lossy();
        let inner = format!("{module}::{name}");
        let inner = inner.trim_start_matches("::").trim_end_matches("::mod");
        if name.ends_with("tests") {
            continue;
        }
        if path.is_dir() {
            read_modules(&path, inner, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).expect("a source file");
            let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
            let code: Vec<_> = lines.filter_map(|line| line.split("//").next()).collect();
            found.insert(inner.to_owned(), code.join("\n"));
        }
    }
}

/// The paths in a module's code, from the crate's root. A list in braces gives one path for each of its items.
fn paths_in(module: &str, code: &str) -> Vec<String> {
    let is_of_path = |letter: char| letter.is_alphanumeric() || "_:".contains(letter);
    let (mut paths, mut lists) = (Vec::new(), Vec::<String>::new());
    for piece in code.split_inclusive(|letter| !is_of_path(letter)) {
        let word = piece.trim_end_matches(|letter| !is_of_path(letter));
        let path = format!("{}{word}", lists.last().map_or("", String::as_str));
        if piece.ends_with("::{") {
            lists.push(path);
            continue;
        }
        if piece.ends_with('}') {
            lists.pop();
        }
        if !word.is_empty() && path.contains("::") {
            let mut names: Vec<&str> = module.split("::").collect();
            for name in path.split("::") {
                match name {
                    "crate" => names.clear(),
                    "super" => drop(names.pop()),
                    "self" => {}
                    name => names.push(name),
                }
            }
            paths.push(names.join("::"));
        }
    }
    paths
}

/// What the modules import, except for the modules around them: a folder's files complete the types of its `mod.rs`.
fn imports_of(modules: &BTreeMap<String, String>) -> Imports {
    let file_of = |path: String| modules.keys().rfind(|module| is_within(&path, module));
    let of = |(module, code): (&String, &String)| {
        let files = paths_in(module, code).into_iter().filter_map(file_of);
        (module.clone(), files.filter(|file| !is_within(module, file)).cloned().collect())
    };
    modules.iter().map(of).collect()
}

fn imports_of_the_crate() -> Imports {
    let mut modules = BTreeMap::new();
    read_modules(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), "", &mut modules);
    imports_of(&modules)
}

/// The files that import themselves through others.
fn in_circles(imports: &Imports) -> Vec<&str> {
    let reaches_itself = |start: &&String| {
        let (mut reached, mut next) = (BTreeSet::new(), vec![*start]);
        while let Some(file) = next.pop() {
            next.extend(imports[file].iter().filter(|imported| reached.insert(*imported)));
        }
        reached.contains(start)
    };
    imports.keys().filter(reaches_itself).map(String::as_str).collect()
}

#[test]
fn no_files_import_each_other() {
    let imports = imports_of_the_crate();
    assert_eq!(in_circles(&imports), [""; 0], "move what they share to a file below them");
}

#[test]
fn a_circle_is_found_however_its_imports_are_written() {
    let modules = [
        ("a", "use self::one::One;"),
        ("a::one", "use super::{A, two::{self, Two}};"),
        ("a::two", "fn two() { crate::b::three() }"),
        ("b", "use crate::a::one;"),
        ("beside", "use crate::b::three;"),
    ];
    let modules = modules.map(|(module, code)| (module.to_owned(), code.to_owned())).into();
    assert_eq!(in_circles(&imports_of(&modules)), ["a::one", "a::two", "b"]);
}

#[test]
fn rooms_are_entered_by_their_doors() {
    fn room_and_file(module: &str) -> Option<(&str, &str)> {
        module.strip_prefix("core::replica::")?.split_once("::")
    }
    let imports = imports_of_the_crate();
    let mut entered = BTreeSet::new();
    for (module, imported) in &imports {
        let Some((room, _)) = room_and_file(module) else {
            continue;
        };
        assert!(DOORS.iter().any(|(known, _)| *known == room), "{room} is not in DOORS");
        let files = imported.iter().filter_map(|other| room_and_file(other));
        entered.extend(files.filter(|(other, _)| *other != room));
    }
    let doors = DOORS.iter().flat_map(|(room, doors)| doors.iter().map(|door| (*room, *door)));
    let doors: BTreeSet<_> = doors.collect();
    let wrong: Vec<_> = entered.symmetric_difference(&doors).collect();
    assert!(wrong.is_empty(), "imported by another room, or a door, but not both: {wrong:?}");
}

/// The words in the names of some code, in lower case. Strings are for users, and do not count.
fn words_in(code: &str) -> Vec<String> {
    let code = code.replace("\\\"", "").replace("Item = ", "");
    let mut spaced = String::new();
    for letter in code.split('"').step_by(2).flat_map(|outside| outside.chars().chain([' '])) {
        if letter.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(letter);
    }
    spaced.split(|letter: char| !letter.is_alphabetic()).map(str::to_lowercase).collect()
}

fn code_of(folder: &str) -> BTreeMap<String, String> {
    let mut modules = BTreeMap::new();
    read_modules(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(folder),
        folder,
        &mut modules,
    );
    modules
}

/// An import from the folder's list of exports would pass the check of the layers, wherever it leads.
#[test]
fn the_state_machine_names_the_module_of_each_import() {
    for (module, code) in code_of("core/jobs/queue") {
        let module = module.replace('/', "::");
        for path in paths_in(&module, &code).iter().filter(|_| module != "core::jobs::queue") {
            let name = path.strip_prefix("core::jobs::queue::").unwrap_or_default();
            assert!(!name.starts_with(char::is_uppercase), "{module} imports {path}");
        }
    }
}

#[test]
fn only_the_frozen_rules_compare_levels() {
    let compares = |code: &str| {
        let words = Vec::from_iter(code.split_whitespace());
        let is_level = |word: &str| word.starts_with("Level::") || word.ends_with("level");
        words.array_windows().any(|[left, sign, right]| {
            ["<", "<=", ">", ">=", "==", "!="].contains(sign) && (is_level(left) || is_level(right))
        })
    };
    let mut found = code_of("core/jobs/queue");
    found.retain(|_, code| compares(code));
    let (frozen, others): (Vec<_>, Vec<_>) = found.keys().partition(|it| it.contains("::frozen"));
    assert!(!frozen.is_empty() && others.is_empty(), "move the old rule to `frozen`: {others:?}");
}

/// The check of the layers allows imports from a `mod.rs` above a file. Here, each `mod.rs` only uses its files.
#[test]
fn the_commands_for_queues_import_nothing_from_above() {
    let modules = code_of("cli/queues").into_iter().map(|(it, code)| (it.replace('/', "::"), code));
    let modules = BTreeMap::from_iter(modules);
    for (module, code) in &modules {
        // In a module within a file, `super` is that file.
        let code = code.replace("    use super::", "    use self::");
        for path in paths_in(module, &code).iter().filter(|path| !modules.contains_key(*path)) {
            let file = modules.keys().rfind(|file| is_within(path, file));
            let is_above = file.is_some_and(|file| file != module && is_within(module, file));
            assert!(!is_above, "{module} imports {path}: move that to a file of its own");
        }
    }
}

#[test]
fn the_protocol_names_no_queue_item_or_schedule() {
    let is_of_jobs = |word: &String| {
        ["queue", "item", "schedule", "job", "lease", "worker"]
            .contains(&word.trim_end_matches('s'))
    };
    assert!(words_in("let x = self.look_at_queues();").iter().any(is_of_jobs));
    assert!(words_in("use a::NewItem;").iter().any(is_of_jobs));
    assert!(
        !words_in("fn release() -> impl Iterator<Item = u8> { \"queue\" }").iter().any(is_of_jobs)
    );
    for (module, code) in code_of("core/replica") {
        assert_eq!(
            words_in(&code.replace("jobs::service", "")).into_iter().find(is_of_jobs),
            None,
            "{module}: leave that to the service"
        );
        assert!(!code.contains("operation::work"), "{module} knows the operations of jobs");
    }
}

#[test]
fn the_protocol_enters_the_service_by_one_short_interface() {
    let service = code_of("core/jobs/service");
    let offered =
        |name: &str| service["core/jobs/service::interface"].contains(&format!("fn {name}("));
    assert!(service["core/jobs/service::interface"].matches(" fn ").count() <= 25);
    let mut calls = 0;
    for (module, code) in code_of("core/replica") {
        let code: String = code.split_whitespace().collect();
        for rest in code.split("service.").skip(1) {
            let name = rest
                .split(|letter: char| !letter.is_alphabetic() && letter != '_')
                .next()
                .unwrap_or_default();
            assert!(
                name.is_empty() || name.starts_with("plant_") || offered(name),
                "{module} calls {name}"
            );
            calls += 1;
        }
    }
    assert!(calls > 25, "only {calls} calls were found");
}

#[test]
fn the_walks_through_the_code_name_functions_that_exist() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = fs::read_to_string(root.join("ARCHITECTURE.md")).expect("the page");
    let mut steps = 0;
    for line in page.lines() {
        if let ["| ", file, " | ", function, ..] = line.split('`').collect::<Vec<_>>()[..]
            && file.ends_with(".rs")
        {
            let code = fs::read_to_string(root.join("src").join(file)).expect(file);
            assert!(code.contains(&format!("fn {function}(")), "{file} has no {function}");
            steps += 1;
        }
    }
    assert!(steps > 5, "only {steps} steps were found");
}

#[test]
fn the_steps_stay_free_of_planted_bugs() {
    for room in ["ring", "views"] {
        let path = format!("{}/src/core/replica/{room}/steps.rs", env!("CARGO_MANIFEST_DIR"));
        let code = fs::read_to_string(path).expect("the steps");
        assert!(!code.contains("plant"), "plant bugs in {room}/bugs.rs");
    }
}

/// Adds the packages that `cargo install --git` finds below a folder: it does not look into hidden folders or `target`.
fn find_packages(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("a folder of the package") {
        let path = entry.expect("an entry").path();
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        if name == "Cargo.toml" {
            found.push(path);
        } else if path.is_dir() && !name.starts_with('.') && name != "target" {
            find_packages(&path, found);
        }
    }
}

#[test]
fn cargo_installs_from_git_without_a_package_name() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut found = Vec::new();
    find_packages(root, &mut found);
    assert_eq!(found, [root.join("Cargo.toml")], "with two packages, cargo asks which to install");
}
