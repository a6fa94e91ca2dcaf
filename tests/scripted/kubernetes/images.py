"""Builds images without a registry or a Docker engine."""

import gzip
import hashlib
import io
import json
import platform
import re
import shutil
import tarfile

from control import run

CTR = ("ctr", "--namespace=k8s.io", "images")
NAMES = ["ftqueue:first", "ftqueue:second"]


def archive(files):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name.lstrip("/"))
            entry.mode = 0o755
            if isinstance(content, str):
                entry.type, entry.linkname = tarfile.SYMTYPE, content
                tar.addfile(entry)
            else:
                entry.size = len(content)
                tar.addfile(entry, io.BytesIO(content))
    return packed.getvalue()


def read(path):
    with open(path, "rb") as file:
        return file.read()


def build(folder, names, files, config):
    """Gives containerd an image of one layer. `files` has the bytes of each file, or the target of a link."""
    layer = archive(files)
    described = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()], "os": "linux", "config": config,
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": names, "Layers": ["layer.tar"]}]
    path = folder / "image.tar"
    path.write_bytes(archive({
        "layer.tar": layer, "config.json": json.dumps(described).encode(), "manifest.json": json.dumps(manifest).encode(),
    }))
    run(*CTR, "import", path)
    path.unlink()


def load(folder, image):
    """Gives containerd an archive for `docker load`, under the test's names."""
    path = folder / "image.tar"
    path.write_bytes(gzip.decompress(read(image)))
    before = set(run(*CTR, "list", "--quiet").stdout.split())
    run(*CTR, "import", path)
    path.unlink()
    (name,) = (it for it in run(*CTR, "list", "--quiet").stdout.split() if it not in before and "ftqueue:" in it)
    run(*CTR, "tag", name, *(name[:name.rindex("ftqueue:")] + it for it in NAMES))


def build_all(folder, binary, image):
    """Builds FTQueue's image from the binary, unless `image` names an archive."""
    busybox = shutil.which("busybox")
    tools = {f"/bin/{name}": "busybox" for name in run(busybox, "--list").stdout.split()} | {"/bin/busybox": read(busybox)}
    build(folder, ["pause:test"], tools, {"Env": ["PATH=/bin"], "Cmd": ["sleep", "inf"]})
    if image:
        load(folder, image)
        return
    libraries = re.findall(r"(/\S+) \(0x", run("ldd", binary, check=False).stdout)
    # As deploy/Dockerfile has it.
    build(folder, NAMES, {"/ftqueue": read(binary)} | {it: read(it) for it in libraries}, {
        "User": "65532:65532", "Env": ["FTQUEUE_LISTEN=0.0.0.0:7000", "FTQUEUE_DATA=/data"], "Volumes": {"/data": {}},
        "Entrypoint": ["/ftqueue"], "Cmd": ["serve"],
    })
