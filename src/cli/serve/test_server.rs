//! `ftqueue test-server`: a replica for one test. It takes neither a directory nor a list, so no cluster can become one.

use std::io;

use clap::{Args, Parser};

use super::{ServeArguments, unix_milliseconds};
use crate::cli::exit::Exit;
use crate::cli::flags::settings;
use crate::core::storage;

const LONG_ABOUT: &str = "\
Runs a replica for one test, with empty queues, on 127.0.0.1. It prints its address as soon as it serves, and keeps nothing \
when it stops. The test fixtures of the libraries start it for you.

Its clock stands still until the test moves it, and its leases never end. Besides the usual calls it has the service \
ftqueue.v1.Testing: see docs/reference/test-server.md.";

const AFTER_HELP: &str = "\
Example:
  ftqueue test-server --port 7001
  grpcurl -plaintext -d '{\"by\": \"3600s\"}' 127.0.0.1:7001 ftqueue.v1.Testing/Advance";

#[derive(Args, Debug)]
#[command(long_about = LONG_ABOUT, after_help = AFTER_HELP)]
pub(crate) struct TestServerArguments {
    /// The port at which clients call it; 0 for any free one
    #[arg(long, default_value_t = 0)]
    port: u16,

    /// Stop when standard input ends, so that it never outlives the test that has started it
    #[arg(long)]
    stop_with_stdin: bool,
}

#[derive(Parser)]
struct Serve {
    #[command(flatten)]
    arguments: ServeArguments,
}

/// Runs a test server until it is told to stop.
///
/// # Errors
/// If there is no temporary directory.
pub(crate) fn run(arguments: &TestServerArguments) -> io::Result<Exit> {
    let directory = tempfile::Builder::new().prefix("ftqueue-test-").tempdir()?;
    storage::allow_new_cluster(directory.path()).map_err(io::Error::other)?;
    // Nobody is ever called at the address in the list. With less memory, `share_one_arena` would run the program again.
    let line = format!(
        "serve --id 0 --cluster 0=127.0.0.1:1 --ring-listen 127.0.0.1:0 --listen 127.0.0.1:{} --durability async \
         --segment-length 1048576 --memory 2GiB --api-threads 0 --journal-keep 0s --no-compare --log error --data",
        arguments.port
    );
    let words = line.split(' ').map(Into::into).chain([directory.path().into()]).collect();
    // The variables of a real cluster must not reach a test.
    let Serve { arguments: mut serve } =
        settings::parse(words, |_| None).map_err(io::Error::other)?;
    serve.stop_with_stdin = arguments.stop_with_stdin;
    serve.test_start = Some(unix_milliseconds());
    Ok(super::run(serve, &[]))
}
