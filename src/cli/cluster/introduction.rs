//! The introduction that a running cluster prints: how to call it, and how to watch it lose a replica.

use std::net::SocketAddrV4;

use super::directory::Directory;
use super::layout::Layout;
use super::process::{Process, Starter};
use crate::cli::flags::arguments::DEV_CLUSTER;
use crate::cli::output::paste::typed;

/// How to go on from here.
pub(super) fn introduction(
    starter: &Starter,
    processes: &[Process],
    directory: &Directory,
) -> String {
    let (layout, program) = (&starter.layout, typed(&starter.program));
    let calls = lines_to_paste(&program, &layout.grpc(0).to_string());
    let exports = starter.certs.iter().flat_map(|certs| certs.exports());
    let calls: String = exports.chain(calls).map(|line| format!("  {line}\n")).collect();
    let is_relative = program.contains('/') && !program.starts_with(['/', '\'']);
    let place = if is_relative { ", in this directory" } else { "" };
    let count = match processes.len() {
        1 => "One replica serves".to_owned(),
        count => format!("{count} replicas serve"),
    };
    let kill = |Process { id, pid, .. }: &Process| {
        format!("  replica {id}, {}:  kill -9 {pid}\n", layout.grpc(*id))
    };
    let kills: String = processes.iter().map(kill).collect();
    let scheme = if starter.certs.is_some() { "https" } else { "http" };
    let metrics = match layout.metrics() {
        [] => String::new(),
        [one] => format!("Metrics: {scheme}://{one}/metrics\n"),
        [first, .., last] => {
            format!("Metrics: {scheme}://{first}/metrics, and so on up to port {}\n", last.port())
        }
    };
    let urls = |address: fn(&Layout, u8) -> SocketAddrV4| {
        let others: Vec<_> =
            layout.ids().skip(1).map(|id| address(layout, id).port().to_string()).collect();
        let also = match others.is_empty() {
            true => String::new(),
            false => format!(" (also at ports {})", others.join(", ")),
        };
        format!("{scheme}://{}{also}", address(layout, 0))
    };
    let (page, sqs) = (urls(Layout::page), urls(Layout::sqs));
    let secured = match starter.certs {
        Some(_) => "  It needs the two files below: trust the CA, and sign in with the token.\n",
        None => "",
    };
    let outcome =
        if directory.is_temporary() { " (removed at the end; --data DIR keeps them)" } else { "" };
    format!(
        "Web console: {page}\n{secured}\n\
         {count} on this machine, until Ctrl-C.\n\n\
         Call the queues from another terminal{place}:\n{calls}\n\
         Kill a replica, and see that calls go on. It comes back by itself:\n{kills}\n\
         SQS: {sqs}\n\
         {metrics}Data and logs{outcome}:\n  {}\n",
        directory.path().display()
    )
}

/// A producer and a worker, which work when they are pasted into a shell one after the other. `program` is this program as a
/// person would type it.
fn lines_to_paste(program: &str, endpoint: &str) -> [String; 2] {
    // Without the flag the client calls the dev cluster.
    let is_dev_cluster = DEV_CLUSTER.split(',').any(|known| known == endpoint);
    let here = if is_dev_cluster { String::new() } else { format!(" --endpoints {endpoint}") };
    let send = format!("{program} send mail 'to ada'{here}");
    let work = format!("{program} work mail{here} -- wc -c");
    [send, work]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_for_the_dev_cluster_are_short() {
        let lines = lines_to_paste("target/release/ftqueue", "127.0.0.1:7001");
        assert_eq!(
            lines,
            [
                "target/release/ftqueue send mail 'to ada'",
                "target/release/ftqueue work mail -- wc -c",
            ]
        );
    }

    #[test]
    fn the_lines_name_a_cluster_elsewhere() {
        let here = "--endpoints 127.0.0.1:8001";
        let lines = lines_to_paste("f", "127.0.0.1:8001");
        assert_eq!(lines[0], format!("f send mail 'to ada' {here}"));
        assert_eq!(lines[1], format!("f work mail {here} -- wc -c"));
    }
}
