"""The Debian package and the tarball on three machines, from the installation to the purge."""

import contextlib
import shlex
import shutil
from pathlib import Path

from machine import Machine
from support import attempt, bash, finish_job, objections, run, running, wait_until
from wheels import finish_python_job

COMPLETE = """
    set +u; . {prefix}/share/bash-completion/completions/ftqueue
    COMP_WORDS=(ftqueue clu) COMP_CWORD=1
    $(complete -p ftqueue | sed -E 's/.*-F ([^ ]+).*/\\1/') ftqueue clu ftqueue
    echo "${{COMPREPLY[@]}}"
"""
# Reads the settings as needrestart does, and prints the units that it would restart.
NEEDRESTART = """perl -e '
    use strict;
    our %nrconf = (override_rc => {qr(^dbus) => 0});
    for (glob "/etc/needrestart/conf.d/*.conf") { eval `cat $_`; die $@ if $@ }
    my %rules = %{$nrconf{override_rc}};
    for my $unit (@ARGV) { print "$unit " unless grep { $unit =~ $_ && !$rules{$_} } keys %rules }
' ftqueue.service ftqueue-worker@mail.service dbus.service cron.service"""
RELOAD = """
    trap 'echo reloaded' HUP
    eval "$(sed -n "s/[$]{{MAINPID}}/$$/; s/^ExecReload=//p" {prefix}/lib/systemd/system/ftqueue.service)"
"""


def has_its_files(checks, machine, what, prefix):
    checks.equal(f"{what}: the program", machine.run("command -v ftqueue"), f"{prefix}/bin/ftqueue\n")
    checks.equal(f"{what}: bash completes", machine.run(COMPLETE.format(prefix=prefix)), "cluster\n")
    zsh = machine.run("zsh -fc 'autoload compinit; compinit -uD; echo $_comps[ftqueue]'")
    checks.equal(f"{what}: zsh finds its completions", zsh, "_ftqueue\n")
    fish = (machine.root / f".{prefix}/share/fish/vendor_completions.d/ftqueue.fish").read_text()
    checks.true(f"{what}: completions for fish", "complete -c ftqueue" in fish, fish[:200])
    for page, words in {"ftqueue": "serve", "ftqueue-serve": "--cluster"}.items():
        checks.true(f"{what}: man {page}", words in machine.run(f"LANG=C man {page}"))
    for name in ["LICENSE-MIT", "LICENSE-APACHE", "docs/operations/install.md"]:
        checks.true(f"{what}: {name}", (machine.root / f".{prefix}/share/doc/ftqueue/{name}").is_file())
    checks.equal(f"{what}: the units' users", machine.run("id -un ftqueue; id -un ftqueue-worker").split(), ["ftqueue", "ftqueue-worker"])
    for unit in ["ftqueue.service", "ftqueue-worker@mail.service"]:
        said = str(objections(*machine.command(f"systemd-analyze verify {unit} 2>&1 | grep ftqueue || true")))
        checks.equal(f"{what}: systemd accepts {unit}", said, "0")
    checks.equal(f"{what}: a reload sends SIGHUP", machine.run(RELOAD.format(prefix=prefix)), "reloaded\n")
    checks.equal(f"{what}: needrestart leaves the units alone", machine.run(NEEDRESTART), "cron.service ")
    checks.equal(f"{what}: nothing is started", machine.asked_of_systemd(), [])
    checks.equal(f"{what}: nothing is enabled", machine.run("find /etc/systemd -name 'ftqueue*'"), "")


def configure(release, machines):
    Path("hosts").write_text("127.0.0.1 localhost\n" + "".join(f"127.0.0.{it.id + 1} {it.name}\n" for it in machines))
    run("mount", "--bind", "hosts", "/etc/hosts")
    machines[0].run("mkdir /made; cd /made\n" + release.block("ftqueue certs"))
    shutil.copytree(machines[0].root / "made/certs", "certs")
    for machine in machines:
        shutil.copy("hosts", machine.root / "etc/hosts")
        # The static program must not obey this: a library that it loads for such a source can crash it.
        (machine.root / "etc/nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: myhostname\n")
        shutil.copytree("certs", machine.root / "certs")
        machine.run("cd /certs\n" + release.block("systemctl enable").replace("FTQUEUE_ID=0", f"FTQUEUE_ID={machine.id}"))
        machine.asked_of_systemd()
    machines[0].run(release.block("ftqueue init").replace("sudo -u ftqueue", "setpriv --reuid=ftqueue --regid=ftqueue --clear-groups"))


def upgrade_and_purge(checks, release, machine):
    machine.run(f"dpkg --install /release/{release.deb.name}")
    checks.equal("an upgrade stops and starts nothing", machine.asked_of_systemd(), [])
    kept = "id ftqueue; find /var/lib/ftqueue /etc/ftqueue /etc/ftqueue.env -type f -exec sha256sum {} + | sort"
    before = machine.run(kept)
    checks.true("the replica stored data", "/var/lib/ftqueue/" in before, before)
    machine.run("dpkg --purge ftqueue")
    stop = "--system stop ftqueue-worker@*.service ftqueue.service"
    checks.equal("a removal stops the units", machine.asked_of_systemd(), [stop])
    checks.equal("a purge keeps the data, the settings and the user", machine.run(kept), before)
    left = machine.run("find /etc/systemd /usr/bin /usr/lib/systemd /usr/share/doc -name 'ftqueue*'")
    checks.equal("a purge removes the package's files and links", left, "")


def three_machines(checks, release):
    machines = by_dpkg, by_tar, by_apt = [Machine(id, release) for id in range(3)]
    by_dpkg.run(f"dpkg --install /release/{release.deb.name}")
    by_tar.run("cd /release\n" + release.block("sudo tar -xzf"))
    by_apt.run("cd /release\n" + release.block("apt install"))
    has_its_files(checks, by_dpkg, "the package", "/usr")
    has_its_files(checks, by_tar, "the tarball", "/usr/local")

    configure(release, machines)
    status = release.block("ftqueue status")
    exports = status.replace("ftqueue status", "")
    with contextlib.ExitStack() as replicas:
        for machine in machines:
            replicas.enter_context(running(f"{machine.name}.log", *machine.replica()))
        wait_until(
            lambda: run(*bash("tail q?.log")),
            lambda: attempt(*by_apt.command("FTQUEUE_TIMEOUT=1s; export FTQUEUE_TIMEOUT\n" + status)).returncode == 0,
        )
        for machine, what in {by_dpkg: "package", by_tar: "tarball"}.items():
            finish_job(checks, what, "ftqueue", lambda *words, on=machine: on.command(f"{exports}\nexec ftqueue {shlex.join(words)}"))
        finish_python_job(checks, "the cluster of three machines", exports)
    upgrade_and_purge(checks, release, by_dpkg)
