//! Tables fit a terminal, and keep names whole in a pipe.

use super::progress::on_a_terminal;
use super::{DevCluster, run};
use crate::tool::words;

#[test]
fn a_table_wraps_names_only_on_a_terminal() {
    let cluster = DevCluster::start(1, &[]);
    let line = |command: &str| format!("{command} --endpoints {}", cluster.endpoint(0));
    let piped = |command: &str| {
        let (exit, out, err) = run(&words(&line(command)));
        assert_eq!(exit, 0, "{command}: {err}");
        out
    };
    let name = "n".repeat(70);
    piped(&format!("send {name} job --group {name}"));
    piped(&format!("receive {name} --lease 1h --worker w"));
    piped(&format!("subscribe {name} order.paid"));
    piped(&format!("schedule set {name} yearly @yearly job"));
    for command in ["queues", "workers", "subscriptions", "schedule list", &format!("peek {name}")]
    {
        let table = piped(command);
        assert!(table.contains(&name), "{table}");
        let shown = on_a_terminal(&line(command));
        assert!(shown.contains("nnn") && shown.lines().all(|it| it.len() <= 80), "{shown}");
    }
}
