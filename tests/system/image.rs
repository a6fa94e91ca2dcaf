//! What the scripts in `deploy` build and pack, with stand-ins for the compiler and the container engine.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

/// Makes a command that these scripts find instead of the real one.
fn stand_in(folder: &Path, name: &str, script: &str) {
    let path = folder.join(name);
    fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// Runs a script of `deploy`: its exit code, its output, and what it says of errors.
fn deploy(folder: &Path, script: &str, binary: &Path) -> (i32, String, String) {
    let path = std::env::var("PATH").unwrap();
    let output = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy").join(script))
        .env("PATH", format!("{}:{path}", folder.display()))
        .env("FTQUEUE_BINARY", binary)
        .env("CARGO_TARGET_DIR", "/target")
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

#[test]
fn the_binary_is_for_the_architecture_of_this_machine() {
    let folder = tempfile::tempdir().unwrap();
    stand_in(folder.path(), "cargo", "echo \"$@\" >&2");
    let build = |host: &str| {
        stand_in(folder.path(), "rustc", &format!("echo release: 1.88.0; echo host: {host}"));
        deploy(folder.path(), "build-binary.sh", Path::new(""))
    };
    for host in ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"] {
        let (code, out, err) = build(host);
        assert_eq!((code, out), (0, format!("/target/{host}/shipped/ftqueue\n")), "{err}");
        assert!(err.contains(&format!("--target {host}")), "{err}");
    }
    let (code, out, err) = build("aarch64-apple-darwin");
    assert_eq!((code, out.as_str()), (1, ""));
    assert!(err.contains("builds for aarch64-apple-darwin here"), "{err}");
}

const X86_64: u8 = 62;
const ARM64: u8 = 183;
/// Segments of a program: what is loaded, and the name of a loader.
const LOAD: u8 = 1;
const INTERPRETER: u8 = 3;

/// The headers of a program file with these segments.
fn program(bits: u8, machine: u8, segments: &[u8]) -> Vec<u8> {
    // Where the headers say where the segments' headers are, how long each is, and how many there are.
    let (class, length, place, entry) = if bits == 64 { (2, 64, 32, 56) } else { (1, 52, 28, 32) };
    let mut bytes = vec![0; length];
    bytes[..7].copy_from_slice(&[0x7f, b'E', b'L', b'F', class, 1, 1]);
    bytes[18] = machine;
    bytes[place] = u8::try_from(length).unwrap();
    bytes[length - 10] = entry;
    bytes[length - 8] = u8::try_from(segments.len()).unwrap();
    for segment in segments {
        bytes.push(*segment);
        bytes.resize(bytes.len() + usize::from(entry) - 1, 0);
    }
    bytes
}

#[test]
fn an_image_is_made_of_static_binaries_only() {
    let folder = tempfile::tempdir().unwrap();
    let docker = "if [ \"$1\" = version ]; then echo amd64; else echo \"$@\"; fi";
    stand_in(folder.path(), "docker", docker);
    stand_in(folder.path(), "python3", "echo notices");
    let binary = folder.path().join("binary");
    let build = |content: &[u8]| {
        fs::write(&binary, content).unwrap();
        deploy(folder.path(), "build-image.sh", &binary)
    };

    for good in [program(64, X86_64, &[LOAD, LOAD]), program(32, X86_64, &[LOAD])] {
        let (code, out, err) = build(&good);
        assert_eq!((code, err.as_str()), (0, ""));
        assert!(out.starts_with("build ") && !out.contains("--platform"), "{out}");
    }
    let (code, out, err) = build(&program(64, ARM64, &[LOAD]));
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("--platform linux/arm64"), "{out}");
    assert!(err.contains("the image is for linux/arm64"), "{err}");

    stand_in(folder.path(), "python3", "exit 1");
    let (code, _, err) = build(&program(64, X86_64, &[LOAD]));
    assert!(code == 0 && err.contains("lacks its licence notices"), "{err}");

    for (bad, why) in [
        (program(64, X86_64, &[LOAD, INTERPRETER]), "is not a static binary"),
        (program(32, X86_64, &[INTERPRETER, LOAD]), "is not a static binary"),
        (program(64, ARM64, &[LOAD, INTERPRETER]), "is not a static binary"),
        (b"#!/bin/sh\n".to_vec(), "is not a Linux program"),
        (Vec::new(), "is not a Linux program"),
    ] {
        let (code, out, err) = build(&bad);
        assert_eq!((code, out.as_str()), (1, ""), "{why}");
        assert!(err.contains(why), "{err}");
    }
}
