use super::*;
use crate::model::operation::{IntegerOp, RequestName};

/// Every command that a user sees.
fn commands() -> Vec<clap::Command> {
    let mut cli = Cli::command();
    cli.build();
    let shown = |command: &&clap::Command| !command.is_hide_set() && command.get_name() != "help";
    cli.get_subcommands().filter(shown).cloned().collect()
}

#[test]
fn the_arguments_are_sound() {
    Cli::command().debug_assert();
}

#[test]
fn every_flag_is_an_environment_variable() {
    let of_queue = <queues::flags::settings::SettingArguments as clap::Args>::augment_args(
        clap::Command::new("set"),
    );
    for command in commands() {
        for flag in command.get_opts().filter(|flag| !flag.is_hide_set()) {
            let name = format!("{} --{}", command.get_name(), flag.get_long().unwrap_or_default());
            // A request's name is not a setting: left in the environment, it would make every call the same request. Nor is
            // an operator's confirmation, or the subject of a single call.
            let no_settings = [
                &["help", "version", "client", "number", "accept_loss", "yes"][..],
                &["lines", "headers", "error", "delay", "dead", "untried", "state", "limit"],
                &["raw", "skip_empty", "watch", "create", "max_wait"],
                &["at", "ttl", "priority", "group", "key", "item_id", "then", "task", "body"],
                &["replace", "free", "key_scope"],
                &[
                    "purged",
                    "purged_since",
                    "inexact",
                    "allow_overlap",
                    "restart",
                    "resume",
                    "checkpoint",
                    "no_checkpoint",
                ],
                &["max_age", "topic", "batch", "lossy"],
                &["to", "back", "key_file"],
                &["keep", "require_spare", "snooze", "from", "without_queue", "add_to"],
                &["parent", "with_children", "flow_jobs", "events", "batch_queue", "result"],
                &["annotations", "remove_annotations", "deleted"],
                &["on_failure", "no_on_failure", "undoes"],
                &["from_start", "idempotency_key", "port", "stop_with_stdin"],
                &["task_attempts", "default_attempts", "failed", "output", "remove"],
                &["is_override", "clear_override", "clear_overrides"],
                &["quota_memory", "quota_disk", "quota_queues", "quota_schedules", "queue_prefix"],
                &["quota_caller", "quota_connections", "quota_waits"],
                &[
                    "push",
                    "work",
                    "read",
                    "monitor",
                    "manage",
                    "signal",
                    "publish",
                    "subscribe",
                    "backup",
                    "admin",
                ],
                &[
                    "since", "before", "kind", "follow", "now", "dry_run", "cause", "source",
                    "waiting",
                ],
            ];
            let is_of_queue = command.get_name() == "set"
                && of_queue.get_arguments().any(|it| it.get_id() == flag.get_id());
            if is_of_queue || no_settings.concat().contains(&flag.get_id().as_str()) {
                continue;
            }
            let variable = flag.get_env().unwrap_or_else(|| panic!("{name} has no variable"));
            assert!(variable.to_str().unwrap().starts_with("FTQUEUE_"), "{name}: {variable:?}");
        }
    }
}

#[test]
fn every_help_says_what_each_argument_is_and_has_an_example() {
    for mut command in commands() {
        let name = command.get_name().to_owned();
        assert!(command.get_about().is_some(), "{name} says nothing of itself");
        for argument in command.get_arguments() {
            assert!(argument.get_help().is_some(), "{name} {} is not explained", argument.get_id());
        }
        let help = command.render_long_help().to_string();
        assert!(
            help.contains("Example") && help.contains(&format!("ftqueue {name} ")),
            "{name} has no example:\n{help}"
        );
    }
}

#[test]
fn every_command_is_in_one_group_of_the_help() {
    let help = Cli::command().render_help().to_string();
    for command in commands() {
        let name = command.get_name();
        assert_eq!(help.matches(&format!("\n  {name}  ")).count(), 1, "{name} in help.rs:\n{help}");
    }
}

#[test]
fn the_exit_codes_are_in_the_help() {
    assert!(Cli::command().render_long_help().to_string().contains(EXIT_CODES));
}

#[test]
fn labels_items_and_names_are_arguments() {
    let parsed = |line: &str| Cli::try_parse_from(line.split(' ')).map(|cli| cli.command);
    for (line, expected) in [
        ("ftqueue create -7", vec![IntegerOp::Create { label: -7 }]),
        ("ftqueue id -9223372036854775808", vec![IntegerOp::Id { label: i64::MIN }]),
        (
            "ftqueue push 1 -5 5 -9223372036854775808 --json",
            [-5, 5, i64::MIN].map(|item| IntegerOp::Push { queue: 1, item }).to_vec(),
        ),
    ] {
        let Ok(Command::Call(call)) = parsed(line) else { panic!("{line}") };
        assert_eq!(call.actions(), expected);
    }
    let named = parsed("ftqueue push 1 -5 5 --client me --number 7");
    let Ok(Command::Call(call)) = named else { panic!("{named:?}") };
    let named = |item, number| {
        let name = RequestName { client: "me".into(), number };
        (IntegerOp::Push { queue: 1, item }, Some(name))
    };
    assert_eq!(call.requests(), [named(-5, 7), named(5, 8)]);
    for wrong in [
        "ftqueue pop -1",
        "ftqueue pop 0",
        "ftqueue push 1",
        "ftqueue create 9223372036854775808",
        "ftqueue pop 1 --client me",
        "ftqueue pop 1 --number 1",
        "ftqueue pop 1 --client me --number 0",
        "ftqueue size 1 --client me --number 1",
    ] {
        let error = parsed(wrong).map(drop).unwrap_err();
        assert_eq!(error.exit_code(), i32::from(Exit::Usage.code()), "{wrong}");
    }
}

#[test]
fn a_quota_needs_its_kind_of_holder_and_a_prefix_replaces_a_name() {
    for (line, is_valid) in [
        ("quota", true),
        ("quota a --memory 1MiB --disk 0 --queues 1 --schedules none", true),
        ("quota --caller a --connections 1 --waits 1", true),
        ("quota --memory 1MiB", false),
        ("quota --waits 1", false),
        ("quota a --waits 1", false),
        ("quota --caller a --queues 1", false),
        ("quota a --caller a", false),
        ("pause --prefix a", true),
        ("resume a", true),
        ("resume", false),
        ("delete a --prefix a", false),
        ("delete --prefix=", false),
        ("delete --prefix *", false),
        ("usage --limit 1000", true),
        ("usage --limit 0", false),
    ] {
        let parsed = Cli::try_parse_from(["ftqueue"].into_iter().chain(line.split(' ')));
        assert_eq!(parsed.is_ok(), is_valid, "{line}");
    }
}

#[test]
fn no_variable_sets_a_quota_or_a_prefix() {
    let program = Cli::command();
    let flags = program.get_subcommands().flat_map(clap::Command::get_arguments);
    let is_meant = |id: &str| id.starts_with("quota_") || id == "queue_prefix";
    let flags: Vec<_> = flags.filter(|flag| is_meant(flag.get_id().as_str())).collect();
    assert!(flags.len() >= 11 && flags.iter().all(|flag| flag.get_env().is_none()), "{flags:?}");
}

#[test]
fn the_compose_file_passes_on_every_setting_of_serve() {
    // The image and the compose file say where a replica is.
    let fixed = ["ID", "LISTEN", "ADVERTISE", "DATA", "RING_LISTEN"];
    let file = concat!(
        include_str!("../../deploy/docker-compose.yml"),
        include_str!("../../deploy/docker-compose.secure.yml"),
        include_str!("../../deploy/docker-compose.sqs.yml")
    );
    let program = Cli::command();
    let serve = program.find_subcommand("serve").expect("a command");
    let arguments = serve.get_arguments().filter(|argument| !argument.is_hide_set());
    let settings = arguments.filter_map(|argument| argument.get_env()?.to_str());
    let missing: Vec<_> = settings
        .filter(|setting| !fixed.contains(&setting.trim_start_matches("FTQUEUE_")))
        .filter(|setting| !file.contains(&format!("\n    {setting}:")))
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}
