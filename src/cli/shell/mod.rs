//! `ftqueue shell`: the same calls at a prompt, or from a pipe.

mod line;
mod lines;

use std::io::{self, Write};
use std::ops::ControlFlow;
use std::pin::{Pin, pin};

use clap::Args;
use tokio::signal::unix::SignalKind;

use self::line::Input;
use self::lines::Lines;
use super::call::{execute_for_people, words_for_answer, words_to_repeat};
use super::exit::Exit;
use super::flags::arguments::ConnectionArguments;
use super::stop::signals::Signals;
use crate::client::{Called, Client};
use crate::model::operation::{IntegerOp, RequestName};

/// The arguments of `shell`.
#[derive(Args, Debug)]
#[command(after_help = "\
At the prompt, `help` lists the commands, Tab completes them, and the arrow keys bring back earlier \
lines, which are kept in $XDG_STATE_HOME/ftqueue/shell_history (~/.local/state without that \
variable). The prompt shows the replica that is called next; `use HOST:PORT` chooses another one. Each response \
comes with its sequence and the replica that gave it. If the outcome of a call is unknown, or if you end it with \
Ctrl-C, a line is printed that repeats it safely.

Without a terminal, the shell reads lines from standard input and executes all of them. The exit code is \
that of the first line that failed. Lines that start with # are comments.

Examples:
  ftqueue shell
  ftqueue shell --endpoints 127.0.0.1:7002
  queue=$(ftqueue create 7); printf \"push $queue 17 18\\npop $queue\\n\" | ftqueue shell")]
pub(crate) struct ShellArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
}

/// Runs the command.
///
/// # Errors
/// When its input cannot be read or its output not be written.
pub(crate) async fn run(arguments: ShellArguments) -> io::Result<Exit> {
    let lines = Lines::of_stdin(&arguments.connection.endpoints)?;
    let mut signals = Signals::new()?;
    let signal = async || signals.next().await;
    converse(&arguments.connection, lines, signal, &mut io::stdout(), &mut io::stderr()).await
}

/// Executes line after line. A failure sets the exit code only if the input is a pipe, not at a terminal. `signal` yields a
/// signal's number. A signal ends the call in flight, which reports what is known by then, and ends the shell. At a terminal
/// an interrupt ends only the call.
async fn converse(
    connection: &ConnectionArguments,
    mut lines: Lines,
    mut signal: impl AsyncFnMut() -> i32,
    out: &mut impl Write,
    err: &mut impl Write,
) -> io::Result<Exit> {
    let mut client = connection.client();
    let mut first_failure = None;
    let interactive = lines.interactive();
    let goes_on = |signal| interactive && signal == SignalKind::interrupt().as_raw_value();
    loop {
        let mut next = pin!(lines.next(format!("{}> ", client.first())));
        let text = loop {
            tokio::select! {
                text = &mut next => break text?,
                number = signal() => {
                    // An interrupt at a terminal came when a call had just ended.
                    if !goes_on(number) {
                        std::process::exit(128 + number);
                    }
                }
            }
        };
        let Some(text) = text else { break };
        let mut signalled = None;
        let exit = match line::parse(&text) {
            Ok(None) => continue,
            Ok(Some(Input::Quit)) => break,
            Ok(Some(Input::Use { endpoint })) => {
                let endpoints =
                    endpoint.map_or_else(|| connection.endpoints.clone(), |one| vec![one]);
                client = ConnectionArguments { endpoints, ..connection.clone() }.client();
                Exit::Ok
            }
            Ok(Some(Input::Call(call))) => {
                let stop = pin!(async { signalled = Some(signal().await) });
                match execute_all(&call.requests(), &client, stop, out, err).await? {
                    ControlFlow::Continue(exit) => exit,
                    ControlFlow::Break(exit) => return Ok(exit),
                }
            }
            Err(line::NotACommand { help: true, text }) => {
                write!(out, "{text}")?;
                Exit::Ok
            }
            Err(line::NotACommand { help: false, text }) => {
                write!(err, "{text}")?;
                Exit::Usage
            }
        };
        if exit != Exit::Ok {
            first_failure.get_or_insert(exit);
        }
        if signalled.is_some_and(|signal| !goes_on(signal)) {
            return Ok(first_failure.filter(|_| !interactive).unwrap_or(exit));
        }
    }
    Ok(first_failure.filter(|_| !interactive).unwrap_or(Exit::Ok))
}

/// Executes operations up to the first failure, and prints each result. Stops early if the output cannot be written.
async fn execute_all(
    requests: &[(IntegerOp, Option<RequestName>)],
    client: &Client,
    mut stop: Pin<&mut impl Future<Output = ()>>,
    out: &mut impl Write,
    err: &mut impl Write,
) -> io::Result<ControlFlow<Exit, Exit>> {
    for (done, request) in requests.iter().enumerate() {
        let (called, text) = execute_for_people(request, client, stop.as_mut(), err).await;
        let Called { location, result, .. } = &called;
        match result {
            Ok(answered) => {
                let sequence = answered.sequence;
                let duplicate = if answered.duplicate { ", duplicate" } else { "" };
                let told =
                    writeln!(out, "{text}  (sequence {sequence}{duplicate}, from {location})");
                if told.is_err()
                    && let Some(words) = words_for_answer(request, &called)
                {
                    writeln!(err, "the answer could not be written\n  repeat   {words}")?;
                    return Ok(ControlFlow::Break(Exit::Unknown));
                }
                told?;
            }
            Err(failure) => {
                writeln!(err, "{text}")?;
                if let Some(words) = words_to_repeat(&requests[done..], &called) {
                    writeln!(err, "  repeat   {words}")?;
                    // The printed command uses this call's number and those after it.
                    client.leave_name();
                }
                return Ok(ControlFlow::Continue(Exit::of_failure(failure)));
            }
        }
    }
    Ok(ControlFlow::Continue(Exit::Ok))
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::time::Duration;

    use super::*;
    use crate::client::test_replica::{Behaviour, Queues, TestReplica};

    async fn shell(replica: &TestReplica, input: &'static str) -> (Exit, String, String) {
        let connection = ConnectionArguments {
            credentials: Default::default(),
            endpoints: vec![replica.endpoint.clone()],
            timeout: Duration::from_secs(5),
        };
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let lines = Lines::of(input.as_bytes());
        let exit = converse(&connection, lines, async || pending().await, &mut out, &mut err);
        let exit = exit.await.unwrap();
        (exit, String::from_utf8(out).unwrap(), String::from_utf8(err).unwrap())
    }

    #[tokio::test]
    async fn each_line_prints_its_answer_with_sequence_and_replica() {
        let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
        let (exit, out, err) = shell(
            &replica,
            "create 7\n\n # why\npush 1 -5 6\npop 1\nsize 1\ndestroy 1\nquit\npop 1",
        )
        .await;
        let from = &replica.endpoint;
        let expected = format!(
            "1  (sequence 1, from {from})\nok  (sequence 2, from {from})\nok  (sequence 3, from {from})\n\
             -5  (sequence 4, from {from})\n1  (sequence 5, from {from})\n\
             ok  (sequence 7, from {from})\n"
        );
        assert_eq!((exit, out), (Exit::Ok, expected));
        assert_eq!(err, "deleted queue 1 with 1 ready item\n");
    }

    #[tokio::test]
    async fn an_item_that_nobody_sees_popped_is_not_lost() {
        let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
        shell(&replica, "create 7\npush 1 5 6").await;
        let connection = ConnectionArguments {
            credentials: Default::default(),
            endpoints: vec![replica.endpoint.clone()],
            timeout: Duration::from_secs(5),
        };
        let lines = Lines::of("pop 1\npop 1\n".as_bytes());
        // The output buffer has no space.
        let (mut out, mut err): (&mut [u8], _) = (&mut [], Vec::new());
        let exit = converse(&connection, lines, async || pending().await, &mut out, &mut err);
        assert_eq!(exit.await.unwrap(), Exit::Unknown);
        let err = String::from_utf8(err).unwrap();
        assert_eq!(err.matches("repeat   pop 1 --client ").count(), 1, "{err}");
        let (_, left, _) = shell(&replica, "size 1").await;
        assert!(left.starts_with("1 "), "{left}");
    }

    #[tokio::test]
    async fn a_line_that_fails_is_told_and_the_rest_goes_on() {
        let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
        let (exit, out, err) = shell(&replica, "pop 3\nfrobnicate\npush 1\ncreate 7\n").await;
        assert_eq!(exit, Exit::Refused);
        // After the pop it was asked whether 3 is a label.
        assert_eq!(out, format!("1  (sequence 3, from {})\n", replica.endpoint));
        for expected in ["QUEUE_NOT_FOUND", "unrecognized subcommand 'frobnicate'", "<ITEM>..."] {
            assert!(err.contains(expected), "{expected} is not in {err}");
        }
    }

    #[tokio::test]
    async fn a_call_can_be_repeated_by_its_name() {
        let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
        let line = "create 7 --client me --number 1\n";
        let (exit, out, err) = shell(&replica, [line, line].concat().leak()).await;
        let from = &replica.endpoint;
        let expected =
            format!("1  (sequence 1, from {from})\n1  (sequence 1, duplicate, from {from})\n");
        assert_eq!((exit, out, err.as_str()), (Exit::Ok, expected, ""));
    }

    #[tokio::test]
    async fn use_switches_replicas_and_back() {
        let queues = Queues::default();
        let first = TestReplica::start(&queues, Behaviour::Serve).await;
        let second = TestReplica::start(&queues, Behaviour::Serve).await;
        let input = format!("create 7\nuse {}\nid 7\nuse\nid 7\nuse nowhere\n", second.endpoint);
        let (exit, out, err) = shell(&first, input.leak()).await;
        let (first, second) = (&first.endpoint, &second.endpoint);
        let expected = format!(
            "1  (sequence 1, from {first})\n1  (sequence 2, from {second})\n1  (sequence 3, from {first})\n"
        );
        assert_eq!((exit, out), (Exit::Usage, expected));
        assert!(err.contains("`nowhere` is not HOST:PORT"), "{err}");
    }

    #[tokio::test]
    async fn help_lists_the_commands_and_is_no_failure() {
        let replica = TestReplica::start(&Queues::default(), Behaviour::Serve).await;
        let (exit, out, err) = shell(&replica, "help\nhelp push\n").await;
        assert_eq!((exit, err.as_str()), (Exit::Ok, ""));
        for expected in ["create", "use", "quit", "push [OPTIONS] <ID> <ITEM>..."] {
            assert!(out.contains(expected), "{expected} is not in {out}");
        }
    }
}
