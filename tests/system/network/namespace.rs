//! Network namespaces without a name, and without a link to the machine's network.

use std::process::{Child, Command, Stdio};

use super::output;
use crate::cluster::{bare_command, ftqueue};
use crate::support::skip::skip;
use crate::tool::wait_for;

const PATH: &str = "/usr/sbin:/usr/bin:/sbin:/bin";

/// A namespace. It ends with its last process, also if the test is killed.
pub(super) struct Namespace {
    /// Waits in it for the end of its input.
    holder: Child,
}

impl Namespace {
    /// Whether a namespace can run this script here. Says why not.
    pub(super) fn can_run(script: &str) -> bool {
        let tried = tool("unshare").args(["--net", "sh", "-ec", script]).output();
        let why = match tried {
            Ok(output) if output.status.success() => return true,
            Ok(output) => String::from_utf8_lossy(&output.stderr).into_owned(),
            Err(error) => error.to_string(),
        };
        skip(&format!("this needs root, iproute2 and nftables: {}", why.trim()));
        false
    }

    pub(super) fn new() -> Self {
        let holder = tool("unshare").args(["--net", "cat"]).stdin(Stdio::piped()).spawn().unwrap();
        let of = |process: &str| std::fs::read_link(format!("/proc/{process}/ns/net")).unwrap();
        wait_for("a new namespace", || {
            (of(&holder.id().to_string()) != of("self")).then_some(()).ok_or("it is the machine's")
        });
        let namespace = Self { holder };
        namespace.run("ip link set lo up");
        namespace
    }

    /// What `ip` takes for it.
    pub(super) fn id(&self) -> u32 {
        self.holder.id()
    }

    /// A command that runs this one's program and arguments in the namespace.
    pub(super) fn enter(&self, command: &Command) -> Command {
        let mut entering = tool("nsenter");
        entering.arg(format!("--net=/proc/{}/ns/net", self.id()));
        entering.arg(command.get_program()).args(command.get_args());
        entering
    }

    pub(super) fn ftqueue(&self) -> Command {
        self.enter(&ftqueue())
    }

    /// Runs a shell script in the namespace, and returns what it printed.
    pub(super) fn run(&self, script: &str) -> String {
        output(&mut self.enter(Command::new("sh").args(["-ec", script])))
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        drop(self.holder.stdin.take());
        self.holder.wait().ok();
    }
}

fn tool(name: &str) -> Command {
    let mut command = bare_command(name);
    command.env("PATH", PATH);
    command
}
