"""The TypeScript package in a new project, with the first example of its README as the worker."""

import re
from pathlib import Path

from checks import Checks
from support import Release, bash, run


def finish_job(checks: Checks, release: Release, exports: str, variables: dict[str, str]) -> None:
    """`exports` is a script that points clients at a cluster."""
    run(*bash(release.block("npm install")), cwd=release.folder, env=variables | {"npm_config_offline": "true"})
    project = Path(variables["HOME"], "my-app")
    readme = (project / "node_modules/ftqueue/README.md").read_text()
    (project / "hello.mts").write_text(re.findall(r"```ts\n(.*?)```", readme, re.DOTALL)[0])
    output = run(*bash(f"{exports}\nnode hello.mts"), cwd=project, env=variables)
    checks.true("the TypeScript worker finishes a job", "mail to ada@example.com" in output, output)
