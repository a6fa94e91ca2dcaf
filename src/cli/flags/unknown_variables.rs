//! Variables in the environment that look like settings and are none, such as `FTQUEUE_DURABILTY`.

use clap::Command;

use super::credentials;
use crate::cli::serve::secret;

/// How the names of all settings begin.
const PREFIX: &str = "FTQUEUE_";
/// The prefixes of the variables in which `ftqueue work` passes an item and its headers to a command.
pub(in crate::cli) const ITEM: &str = "FTQUEUE_ITEM_";
/// See [`ITEM`].
pub(in crate::cli) const HEADER: &str = "FTQUEUE_HEADER_";
/// Variables that the files in `deploy` read, or that `cargo run` sets because `build.rs` does, or that the libraries read.
/// A rollback needs `FTQUEUE_JOIN`.
const OF_OTHERS: [&str; 5] =
    ["FTQUEUE_BINARY", "FTQUEUE_IMAGE", "FTQUEUE_JOIN", "FTQUEUE_MACOS_BINARY", "FTQUEUE_VERSION"];
/// The similarity, from 0 to 1, at which a name counts as a misspelling of another. clap uses the same for flags.
const SIMILAR: f64 = 0.7;

/// A warning for each of these names that no command reads.
pub(in crate::cli) fn unknown_variables(
    program: &Command,
    names: impl Iterator<Item = String>,
) -> Vec<String> {
    let flags = program.get_subcommands().flat_map(Command::get_arguments);
    let mut settings: Vec<_> = flags.filter_map(|flag| flag.get_env()?.to_str()).collect();
    settings.extend([secret::VARIABLE, credentials::TOKEN]);
    let is_known = |name: &str| {
        settings.contains(&name)
            || OF_OTHERS.contains(&name)
            || is_of_service(name)
            || [ITEM, HEADER].iter().any(|begin| name.starts_with(begin))
    };
    let mut unknown: Vec<_> =
        names.filter(|name| name.starts_with(PREFIX) && !is_known(name)).collect();
    unknown.sort();
    unknown.iter().map(|name| warning(name, &settings)).collect()
}

/// Whether Kubernetes makes a variable of this name for a service whose name begins with `ftqueue`, or `deploy` reads it as a
/// port: `FTQUEUE_SERVICE_HOST`, `FTQUEUE_METRICS_PORT`, `FTQUEUE_PORT_7000_TCP_ADDR`, `FTQUEUE_PORT_0`.
fn is_of_service(name: &str) -> bool {
    let is_number = |rest: &str| rest.starts_with(|first: char| first.is_ascii_digit());
    ["_SERVICE_HOST", "_SERVICE_PORT", "_PORT"].iter().any(|end| name.ends_with(end))
        || name.contains("_SERVICE_PORT_")
        || name.split("_PORT_").skip(1).any(is_number)
}

fn warning(name: &str, settings: &[&str]) -> String {
    let likeness = |setting: &str| {
        strsim::jaro(&name[PREFIX.len()..], setting.strip_prefix(PREFIX).unwrap_or(setting))
    };
    let nearest = settings.iter().map(|setting| (likeness(setting), setting));
    let nearest = nearest.max_by(|(one, _), (other, _)| one.total_cmp(other));
    match nearest.filter(|(likeness, _)| *likeness > SIMILAR) {
        Some((_, setting)) => {
            format!("{name} is not a setting and is ignored; did you mean {setting}?")
        }
        None => format!(
            "{name} is not a setting and is ignored; `ftqueue COMMAND --help` names the settings"
        ),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    fn warnings(names: &[&str]) -> Vec<String> {
        unknown_variables(&Cli::command(), names.iter().map(|&name| name.to_owned()))
    }

    #[test]
    fn a_misspelt_setting_is_named_with_the_nearest() {
        for (misspelt, meant) in [
            ("FTQUEUE_DURABILTY", "FTQUEUE_DURABILITY"),
            ("FTQUEUE_ENDPONTS", "FTQUEUE_ENDPOINTS"),
            ("FTQUEUE_CLUSTERKEY", "FTQUEUE_CLUSTER_KEY"),
            ("FTQUEUE_LOG_LEVEL", "FTQUEUE_LOG"),
        ] {
            let told = warnings(&[misspelt, "PATH", meant]);
            let expected =
                format!("{misspelt} is not a setting and is ignored; did you mean {meant}?");
            assert_eq!(told, [expected]);
        }
        let told = warnings(&["FTQUEUE_ZZZ"]);
        assert!(told[0].starts_with("FTQUEUE_ZZZ is not a setting and is ignored; `"), "{told:?}");
    }

    #[test]
    fn what_kubernetes_sets_for_a_service_is_no_mistake() {
        let of_service = |service: &str| {
            ["SERVICE_HOST", "SERVICE_PORT", "SERVICE_PORT_GRPC", "PORT", "PORT_7000_TCP"]
                .map(|end| format!("{service}_{end}"))
                .into_iter()
                .chain(
                    ["PROTO", "PORT", "ADDR"].map(|end| format!("{service}_PORT_7000_TCP_{end}")),
                )
        };
        for service in ["FTQUEUE", "FTQUEUE_METRICS", "FTQUEUE_0"] {
            for name in of_service(service) {
                assert_eq!(warnings(&[&name]), [""; 0], "{name}");
            }
        }
    }

    #[test]
    fn what_a_worker_tells_its_commands_is_no_mistake() {
        assert_eq!(warnings(&["FTQUEUE_ITEM_ID", "FTQUEUE_HEADER_ENDPONTS"]), [""; 0]);
    }

    #[test]
    fn all_that_deploy_uses_is_known() {
        fn text_of(path: &std::path::Path) -> String {
            match std::fs::read_dir(path) {
                Ok(files) => files.map(|file| text_of(&file.unwrap().path())).collect(),
                Err(_) => std::fs::read_to_string(path).unwrap(),
            }
        }
        let text = text_of(concat!(env!("CARGO_MANIFEST_DIR"), "/deploy").as_ref());
        let part_of_name = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
        let names: Vec<_> =
            text.split(|c| !part_of_name(c)).filter(|word| word.starts_with(PREFIX)).collect();
        assert!(names.len() > 10, "{names:?}");
        assert_eq!(warnings(&names), [""; 0]);
    }

    #[test]
    fn all_that_cargo_sets_is_known() {
        let script = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/build.rs"));
        let script = script.unwrap();
        let names =
            script.split("cargo:rustc-env=").skip(1).filter_map(|rest| rest.split('=').next());
        let names: Vec<_> = names.collect();
        assert!(!names.is_empty());
        assert_eq!(warnings(&names), [""; 0]);
    }
}
