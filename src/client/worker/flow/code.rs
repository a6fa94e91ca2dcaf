//! Tells this program from those of other deploys.

use std::env;
use std::fs::File;
use std::io::{self, Read};
use std::sync::OnceLock;

use ring::digest::{Context, SHA256};
use tokio::task::spawn_blocking;

/// A short fingerprint of the executable, or of `FTQUEUE_CODE_VERSION`. Empty if there is neither.
pub(super) async fn of_this_program() -> &'static str {
    static CODE: OnceLock<String> = OnceLock::new();
    if CODE.get().is_none() {
        drop(spawn_blocking(|| CODE.get_or_init(|| find().unwrap_or_default())).await);
    }
    CODE.get().map_or("", String::as_str)
}

fn find() -> io::Result<String> {
    match env::var("FTQUEUE_CODE_VERSION").unwrap_or_default() {
        // A deploy may have replaced the file that the program's name leads to.
        given if given.is_empty() => {
            digest(File::open("/proc/self/exe").or_else(|_| File::open(env::current_exe()?))?)
        }
        given if given.len() > 64 => digest(given.as_bytes()),
        given => Ok(given),
    }
}

fn digest(mut source: impl Read) -> io::Result<String> {
    let (mut context, mut buffer) = (Context::new(&SHA256), vec![0; 1 << 16]);
    while let length @ 1.. = source.read(&mut buffer)? {
        context.update(&buffer[..length]);
    }
    Ok(context.finish().as_ref()[..6].iter().map(|byte| format!("{byte:02x}")).collect())
}
