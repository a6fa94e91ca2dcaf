//! What is generated from `proto/` and kept in `src/proto/` is current.
//!
//! After a change in `proto/`, `FTQ_GENERATE=1 cargo test --test generated` writes it again.

use std::fs;
use std::path::Path;

use prost::Message as _;

#[test]
fn what_is_generated_from_the_protos_is_current() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let files = ["ftqueue/v1/ftqueue.proto", "ftqueue/v1/queues.proto"];
    let descriptors = protox::compile(files, [package.join("proto")]).expect("the protos compile");
    let made = tempfile::tempdir().expect("a temporary directory");
    fs::write(made.path().join("descriptors.bin"), descriptors.encode_to_vec()).expect("room");
    let generator = tonic_prost_build::configure().build_transport(false).out_dir(made.path());
    generator.compile_fds(descriptors).expect("the protos have code");

    for name in ["descriptors.bin", "ftqueue.v1.rs"] {
        let made = fs::read(made.path().join(name)).expect("it was generated");
        let kept = package.join("src/proto").join(name);
        if std::env::var_os("FTQ_GENERATE").is_some() {
            fs::write(&kept, &made).expect("the package can be written");
        }
        // Not `assert_eq`, which would print all of both.
        assert!(
            fs::read(&kept).ok() == Some(made),
            "src/proto/{name} is not what proto/ says: FTQ_GENERATE=1 cargo test --test generated"
        );
    }
}
