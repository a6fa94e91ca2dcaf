"""The image, from its archive."""

import contextlib
import filecmp

from support import attempt, finish_job, run, wait_until


def job(checks, release):
    tag = f"ftqueue:{release.version}"
    with contextlib.ExitStack() as cleanup:
        # The engine gets back what it had under this tag.
        before = run("docker", "image", "ls", "--quiet", tag).strip()
        cleanup.callback(attempt, "docker", *(["tag", before, tag] if before else ["image", "rm", tag]))
        loaded = run("docker", "load", "--input", release.image)
        if not checks.true("the archive has the chart's tag", f"Loaded image: {tag}\n" in loaded, loaded):
            return
        flags = ["--network=none", "--pull=never", "--env=FTQUEUE_ENDPOINTS=127.0.0.1:7000", "--env=FTQUEUE_TRUSTED_NETWORK=true"]
        container = run("docker", "create", *flags, tag, "serve", "--id=0", "--cluster=0=127.0.0.1:7100").strip()
        cleanup.callback(run, "docker", "rm", "--force", "--volumes", container)
        run("docker", "start", container)
        program = ["docker", "exec", container, "/ftqueue"]
        run(*program, "init")
        wait_until(lambda: attempt("docker", "logs", container), lambda: attempt(*program, "health").returncode == 0)
        finish_job(checks, "image", "/ftqueue", lambda *arguments: [*program, *arguments])
        run("docker", "cp", f"{container}:/ftqueue", "from-image")
        checks.true("the image has the tarball's program", filecmp.cmp("from-image", "tarball/bin/ftqueue", shallow=False))
        run("docker", "cp", f"{container}:/NOTICES", "image-notices")
        checks.true("the image has the notices", filecmp.cmp("image-notices", "tarball/share/doc/ftqueue/NOTICES", shallow=False))
