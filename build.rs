//! Generates the gRPC code, embeds the page, chooses the system calls, and finds out the version.

#[path = "build/calls.rs"]
mod calls;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use protox::prost_reflect::prost::Message as _;

fn main() -> Result<(), Box<dyn Error>> {
    choose_system_calls();
    set_version();
    embed_page()?;
    generate_grpc()
}

/// Writes the list of files that `src/server/console/mod.rs` includes.
fn embed_page() -> Result<(), Box<dyn Error>> {
    const FOLDER: &str = "src/server/console/assets";
    println!("cargo:rerun-if-changed={FOLDER}");
    let mut rows = Vec::new();
    for entry in fs::read_dir(FOLDER)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        // Editors leave hidden files.
        if !name.starts_with('.') {
            let path = format!("concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/{FOLDER}/\", {name:?})");
            rows.push(format!("({name:?}, include_bytes!({path})),\n"));
        }
    }
    rows.sort();
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo did not set OUT_DIR")?);
    Ok(fs::write(out.join("assets.rs"), format!("&[\n{}]", rows.concat()))?)
}

/// Writes what `src/net` includes. protox compiles the protos, so a build needs no `protoc`.
fn generate_grpc() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo did not set OUT_DIR")?);
    let mut compiler = protox::Compiler::new(["proto"])?;
    compiler.include_imports(true).include_source_info(true);
    compiler
        .open_files(["ftqueue", "queues", "monitor"].map(|it| format!("ftqueue/v1/{it}.proto")))?;
    fs::write(out.join("descriptors.bin"), compiler.encode_file_descriptor_set())?;
    // Apart, so that no replica of a cluster shows these calls.
    compiler.open_file("ftqueue/v1/testing.proto")?;
    let mut testing = compiler.file_descriptor_set();
    testing.file.retain(|file| file.name().ends_with("/testing.proto"));
    fs::write(out.join("testing.bin"), testing.encode_to_vec())?;
    fs::write(out.join("calls.rs"), calls::generate(&compiler.descriptor_pool())?)?;
    tonic_prost_build::configure()
        .build_transport(false)
        .codec_path("crate::net::codec::SmallCodec")
        // Bodies share the buffers that they come from.
        .bytes(".ftqueue.v1.NewItem.body")
        .bytes(".ftqueue.v1.Item.body")
        .build_server(env::var_os("CARGO_FEATURE_SERVER").is_some())
        .compile_fds(compiler.file_descriptor_set())?;
    Ok(())
}

/// Sets `cfg(linux_calls)`, which guards every call that only Linux has. `FTQ_PORTABLE=1` leaves it off, so that the
/// paths for other systems can be tested on Linux. As a feature, `--all-features` would turn the Linux paths off.
fn choose_system_calls() {
    println!("cargo:rustc-check-cfg=cfg(linux_calls)");
    println!("cargo:rerun-if-env-changed=FTQ_PORTABLE");
    if is_set("CARGO_CFG_TARGET_OS", "linux") && !is_set("FTQ_PORTABLE", "1") {
        println!("cargo:rustc-cfg=linux_calls");
    }
}

fn is_set(variable: &str, value: &str) -> bool {
    env::var(variable).is_ok_and(|set| set == value)
}

/// Only a release build names its commit, or one with `FTQ_NAME_COMMIT=1`. Otherwise each commit would compile the crate again.
fn set_version() {
    println!("cargo:rerun-if-env-changed=FTQ_NAME_COMMIT");
    let version = env!("CARGO_PKG_VERSION");
    let names_commit = is_set("PROFILE", "release") || is_set("FTQ_NAME_COMMIT", "1");
    match names_commit.then(commit).flatten() {
        Some(commit) => println!("cargo:rustc-env=FTQUEUE_VERSION={version} ({commit})"),
        None => println!("cargo:rustc-env=FTQUEUE_VERSION={version}"),
    }
}

/// The commit that is checked out and its date, `1a2b3c4d5 2026-12-31`; none in a source archive or without git.
fn commit() -> Option<String> {
    // An archive may be unpacked inside another project's checkout, whose commit says nothing.
    if !Path::new(".git").exists() {
        return None;
    }
    // Git adds a line to this file whenever another commit is checked out or made. To watch a file that does not exist
    // would run this script at every build.
    let moves = git(&["rev-parse", "--git-path", "logs/HEAD"])?;
    if Path::new(&moves).exists() {
        println!("cargo:rerun-if-changed={moves}");
    }
    let settings = ["-c", "log.showSignature=false", "-c", "core.abbrev=9"];
    git(&[&settings[..], &["log", "-1", "--date=short", "--format=%h %cd"]].concat())
}

fn git(arguments: &[&str]) -> Option<String> {
    // A hook of another repository that builds this one has set GIT_DIR.
    let output = Command::new("git").args(arguments).env_remove("GIT_DIR").output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
