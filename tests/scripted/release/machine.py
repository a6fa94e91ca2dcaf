"""A private copy of this machine's root. Its changes stay in memory, and end with the test's mount namespace."""

import configparser
from pathlib import Path

from support import bash, run

# No systemd runs here. This one notes what it is asked, and lets the real one make the links of `enable`.
SYSTEMCTL = """#!/bin/sh
echo "$*" >>/systemctl.log
if [ "$1 $2" = 'enable --now' ]; then exec /usr/bin/systemctl --root=/ enable "$3"; fi
"""
PATH = "/stand-ins:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


class Machine:
    def __init__(self, id, release):
        self.id = id
        self.name = f"q{id}"
        layers = Path(self.name).resolve()
        layers.mkdir()
        run("mount", "-t", "tmpfs", "tmpfs", layers)
        for name in ["upper", "scratch", "merged"]:
            (layers / name).mkdir()
        self.root = root = layers / "merged"
        run("mount", "-t", "overlay", "-o", f"lowerdir=/,upperdir={layers}/upper,workdir={layers}/scratch", "overlay", root)
        for name in ["dev", "run"]:
            run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", root / name)
        run("cp", "--archive", "/dev/null", "/dev/urandom", root / "dev")
        run("mount", "-t", "proc", "proc", root / "proc")
        for name in ["release", "stand-ins", "run/systemd/system"]:
            (root / name).mkdir(parents=True)
        run("mount", "--bind", "--read-only", release.folder, root / "release")
        for name, script in {"systemctl": SYSTEMCTL, "sudo": '#!/bin/sh\nexec "$@"\n'}.items():
            (root / "stand-ins" / name).write_text(script)
            (root / "stand-ins" / name).chmod(0o755)
        (root / "systemctl.log").touch()
        # Images for containers often leave out manual pages. Rebuilding their index would take long.
        self.run("rm -f /etc/dpkg/dpkg.cfg.d/*excludes /etc/dpkg/dpkg.cfg.d/docker /var/lib/man-db/auto-update")
        # A minimal system has no procps.
        self.run("rm -f /bin/kill /usr/bin/kill")
        self.run(f"echo 'DPkg::Path \"{PATH}\";' >/etc/apt/apt.conf.d/99-stand-ins")

    def command(self, script):
        return "chroot", self.root, "env", "-i", f"PATH={PATH}", "LANG=C.UTF-8", *bash(script)

    def run(self, script):
        return run(*self.command(script))

    def asked_of_systemd(self):
        """The calls of systemctl since the last look, besides reloads."""
        log = self.root / "systemctl.log"
        calls = log.read_text().splitlines()
        log.write_text("")
        return [call for call in calls if "daemon-reload" not in call]

    def replica(self):
        """The command that runs the enabled unit with its program, user and settings."""
        unit = configparser.ConfigParser(interpolation=None, strict=False)
        unit.read_string(self.run("cat /etc/systemd/system/multi-user.target.wants/ftqueue.service"))
        service = unit["Service"]
        user, address = service["User"], f"127.0.0.{self.id + 1}"
        return self.command(f"""
            install -d -o {user} -g {user} -m {service["StateDirectoryMode"]} /var/lib/{service["StateDirectory"]}
            set -a; {service["Environment"]}; . {service["EnvironmentFile"]}
            # The three machines share one network.
            FTQUEUE_LISTEN=${{FTQUEUE_LISTEN/0.0.0.0/{address}}} FTQUEUE_RING_LISTEN={address}:7101
            exec setpriv --reuid {user} --regid {user} --init-groups {service["ExecStart"]}
        """)
