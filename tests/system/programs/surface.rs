//! What the last release had is still there, except for the upgrade steps: flags, variables, the fields and calls of the protos,
//! and the names of the Rust library.
//!
//! To record a release, run this test with `FTQ_RECORD_SURFACE` set to a checkout of it, and `FTQUEUE_BINARY` to its program.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::tool::{run, words};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// Each line has an owner, a colon, and the owner's members.
const RELEASED: &str = "tests/released/surface.txt";

/// What has gone, in the same form. `*` stands for all members. Each is an upgrade step in the changelog.
const STEPS: &str = "\
ftqueue check-history: --max-wait
ftqueue publish: --scoped
ftqueue purge: --with-dead-letters
ftqueue restore: --paused
ftqueue serve: --join FTQUEUE_JOIN
ftqueue set: --private-results --no-private-results
proto IfUnknown: *
proto Policy: private_results=17:Bool
rust Policy: private_results
rust QueueUpdate: private_results
rust Client: send receive set_queue list_queues list_items retry_items remove_items remove_by_key
rust Client: get_job_by get_job_by_key get_scoped_key free_scoped_key
rust Named: send
rust Worker: run defaults
rust Trouble: DelayShortened
rust Defaults: *
rust Item: *
rust NewItem: *
rust Queue: *
rust QueueSettings: *
rust Receive: *
rust Remove: *";

/// Owners with their members.
type Surface = BTreeSet<(String, String)>;

fn parse(text: &str) -> Surface {
    let lines = text.lines().map(|line| line.split_once(": ").unwrap());
    lines.flat_map(|(owner, all)| all.split(' ').map(move |it| (owner.into(), it.into()))).collect()
}

fn word(text: &str) -> &str {
    text.split(|it: char| !it.is_alphanumeric() && !"_-".contains(it)).next().unwrap()
}

/// Each command has a heading in that page.
fn add_commands(root: &Path, surface: &mut Surface) {
    let page = fs::read_to_string(root.join("docs/reference/commands.md")).unwrap();
    for command in page.lines().filter_map(|line| line.strip_prefix("### ")) {
        let help = run(&words(&format!("{command} --help"))).out;
        let options = help.lines().filter_map(|line| line.strip_prefix("      "));
        let flags = options.filter(|it| it.starts_with("--"));
        let variables = help.split_whitespace().filter(|it| it.ends_with("=]"));
        surface.extend(
            flags.chain(variables).map(|it| (format!("ftqueue {command}"), word(it).into())),
        );
    }
}

fn add_protos(root: &Path, surface: &mut Surface) {
    let files = fs::read_dir(root.join("proto/ftqueue/v1")).unwrap().map(|it| it.unwrap().path());
    let mut compiler = protox::Compiler::new([root.join("proto")]).unwrap();
    let pool = compiler.open_files(files).unwrap().descriptor_pool();
    let mut add = |full_name: &str, member| {
        if let Some(name) = full_name.strip_prefix("ftqueue.v1.") {
            surface.insert((format!("proto {name}"), member));
        }
    };
    for message in pool.all_messages() {
        for field in message.fields() {
            let (field, many) =
                (field.field_descriptor_proto(), if field.is_list() { "[]" } else { "" });
            let kind = field.type_name().rsplit_once('.');
            let kind =
                kind.map_or_else(|| format!("{:?}", field.r#type()), |(_, name)| name.to_owned());
            add(message.full_name(), format!("{}={}:{kind}{many}", field.name(), field.number()));
        }
    }
    for kind in pool.all_enums() {
        kind.values()
            .for_each(|it| add(kind.full_name(), format!("{}={}", it.name(), it.number())));
    }
    for service in pool.services() {
        service.methods().for_each(|it| add(service.full_name(), it.name().to_owned()));
    }
}

/// Public methods, constants, fields and variants. It relies on the layout that rustfmt gives.
fn add_rust(path: &Path, surface: &mut Surface) {
    if let Ok(files) = fs::read_dir(path) {
        return files.for_each(|file| add_rust(&file.unwrap().path(), surface));
    }
    let (source, mut owner, mut is_enum) = (fs::read_to_string(path).unwrap(), "", false);
    for line in source.lines() {
        let after = |starts: &[&str]| starts.iter().find_map(|it| line.strip_prefix(it)).map(word);
        if let Some(name) = after(&["impl ", "pub struct ", "pub enum "]) {
            (owner, is_enum) = (name, line.starts_with("pub enum"));
        } else if line == "}" {
            (owner, is_enum) = ("", false);
        } else if let Some(name) =
            after(&["    pub async fn ", "    pub fn ", "    pub const ", "    pub "])
                .or_else(|| after(&["    "]).filter(|it| is_enum && !it.is_empty()))
            && !owner.is_empty()
        {
            surface.insert((format!("rust {owner}"), name.to_owned()));
        }
    }
}

fn surface_of(root: &Path) -> Surface {
    let mut surface = Surface::new();
    add_commands(root, &mut surface);
    add_protos(root, &mut surface);
    add_rust(&root.join("src/client"), &mut surface);
    surface
}

#[test]
fn only_the_upgrade_steps_take_anything_away() {
    let file = Path::new(ROOT).join(RELEASED);
    if let Some(checkout) = std::env::var_os("FTQ_RECORD_SURFACE") {
        let all = Vec::from_iter(surface_of(checkout.as_ref()));
        let lines = all.chunk_by(|one, next| one.0 == next.0).map(|members| {
            let names = Vec::from_iter(members.iter().map(|(_, name)| name.as_str()));
            format!("{}: {}\n", members[0].0, names.join(" "))
        });
        fs::write(&file, String::from_iter(lines)).unwrap();
    }
    let (released, steps) = (parse(&fs::read_to_string(file).unwrap()), parse(STEPS));
    let gone = |(owner, name): &(String, String)| {
        let all = (owner.clone(), "*".to_owned());
        if steps.contains(&all) { all } else { (owner.clone(), name.clone()) }
    };
    let gone = Surface::from_iter(released.difference(&surface_of(ROOT.as_ref())).map(gone));
    let wrong = Vec::from_iter(gone.symmetric_difference(&steps));
    assert!(wrong.is_empty(), "gone without a step, or a step without effect: {wrong:#?}");
}
