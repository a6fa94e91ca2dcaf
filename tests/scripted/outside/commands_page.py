"""docs/reference/commands.md is what the help says."""

import re
import subprocess
import sys
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

# As a program, this runs without the harness.
if TYPE_CHECKING:
    from checks import Checks

PAGE = Path(__file__).resolve().parents[3] / "docs/reference/commands.md"
REGENERATE = "python3 tests/scripted/outside/commands_page.py PROGRAM"
# An option that so many commands have, with the same text, is explained at the top. Any other is explained at its first command.
SHARED_BY = 10
# The first line of an argument or an option. Its text can begin on the same line.
ENTRY = re.compile(r"(?: {2}| {6})((?:-\w, )?--[\w-]+\S*(?: [<\[]\S+)*|<[A-Z ]+>\S*|[<\[]\S+)(?: {2,}(.*))?")
VARIABLE = re.compile(r" ?\[env: (\w+)=?\]")
# The top of the page explains this argument.
QUEUE_NAME = "The queue's name"
# The usage line already shows all that such an example does.
PLAIN_EXAMPLE = re.compile(r"  ftqueue(?: \w[\w./-]*)+")
# How the paragraphs of `recover` begin that repeat the runbook, which its help names.
IN_THE_RUNBOOK = ("  1. Try everything to get the disks back", "A replica that was down meanwhile")

Option = tuple[str, str]


@dataclass
class Help:
    """The parts of one command's help."""

    about: str
    usage: str
    options: list[Option] = field(default_factory=list)
    notes: str = ""
    commands: list[str] = field(default_factory=list)


def run(checks: "Checks", binary: str) -> None:
    checks.true("docs/reference/commands.md is current", PAGE.read_text() == page(binary), f"run {REGENERATE}")


def page(binary: str) -> str:
    overview = printed(binary)
    groups = re.findall(r"^([A-Z].*):\n((?:  [a-z][a-z-]* {2,}[A-Z].*\n)+)", overview, re.MULTILINE)
    names = {title: re.findall(r"^  (\S+)", lines, re.MULTILINE) for title, lines in groups}
    helps = {name: parse(printed(binary, name)) for group in names.values() for name in group}
    inner = [f"{name} {command}" for name, its in helps.items() for command in its.commands]
    helps |= {name: parse(printed(binary, *name.split())) for name in inner}
    uses = Counter(option for it in helps.values() for option in it.options)
    shared = [option for option, count in uses.items() if count >= SHARED_BY and option[0].startswith("-")]
    parts = [
        "# Commands",
        f"<!-- Generated from the help. After a change of that, run: {REGENERATE} -->",
        "`ftqueue help COMMAND` prints the same, with more examples and steps. An argument `NAME` or `QUEUE` is a queue's name, unless it is explained.",
        "`$VARIABLE` after an option is the [environment variable](configuration.md) that can replace it.",
        table("for", "commands", [(title, ", ".join(f"[{it}](#{it})" for it in group)) for title, group in names.items()]),
        "## Exit codes",
        verbatim(overview.partition("Exit codes:\n")[2]),
        "## Shared options",
        "Each command has these options, unless its section says otherwise.",
        options_list(shared),
    ]
    first_use: dict[Option, str] = {}
    for title, group in names.items():
        parts.append(f"## {title}")
        for outer in group:
            for name in [outer, *(f"{outer} {command}" for command in helps[outer].commands)]:
                parts += section(name, helps[name], shared, first_use)
    return "\n\n".join(parts) + "\n"


def printed(binary: str, *command: str) -> str:
    # The help shows the values of variables, and the name by which the program was called.
    called = ["ftqueue", *command, "--help"]
    return subprocess.run(called, executable=binary, env={}, check=True, capture_output=True, encoding="utf-8").stdout


def parse(text: str) -> Help:
    about, _, rest = text.partition("\nUsage: ")
    usage, *blocks = re.split(r"\n\n(?=\S)", rest)
    found = Help(" ".join(about.split()), usage.replace("\n       ", "\n"))
    if blocks[0].startswith("Commands:"):
        found.commands = re.findall(r"^  (?!help )(\S+)", blocks.pop(0), re.MULTILINE)
    while blocks and ENTRY.fullmatch([*blocks[0].splitlines(), ""][1]):
        found.options += options_in(blocks.pop(0))
    found.notes = "\n\n".join(blocks)
    return found


def options_in(block: str) -> list[Option]:
    entries: list[tuple[str, list[str]]] = []
    for line in block.splitlines()[1:]:
        if entry := ENTRY.fullmatch(line):
            entries.append((entry[1], [entry[2] or ""]))
        else:
            entries[-1][1].append(line.strip())
    return [(flag, in_one_line("\n".join(lines).strip())) for flag, lines in entries if flag != "-h, --help"]


def in_one_line(text: str) -> str:
    # The help ends neither its first paragraph nor a possible value with a full stop.
    text = re.sub(r"(?<![.:])(\n\n(?!\[)|\n(?=- ))", ". ", text)
    return " ".join(re.sub(r"(?<=[.:])\s- (\S+): +", r" `\1`: ", text).split())


def section(name: str, its: Help, shared: list[Option], first_use: dict[Option, str]) -> list[str]:
    """Notes in `first_use` the flags that this section explains."""
    by_command: dict[str, list[Option]] = {}
    for option in its.options:
        if option not in shared and option[1] != QUEUE_NAME:
            command = first_use.setdefault(option, name) if option[0].startswith("-") else name
            by_command.setdefault(command, []).append(option)
    own = by_command.pop(name, [])
    links = [f"As for [{it}](#{it.replace(' ', '-')}): {flags(options)}." for it, options in by_command.items()]
    has = [option for option in shared if option in its.options]
    # A command that explains such a flag in its own words does not lack it.
    lacks = [option for option in shared if option[0] not in dict(its.options)]
    if len(has) > len(shared) / 2:
        links += [f"It lacks {flags(lacks)}."] if lacks else []
    elif not its.commands:
        link = "[shared options](#shared-options)"
        links.append(f"Of the {link}, it has only {flags(has)}." if has else f"It has no {link}.")
    notes = without_repetition(its.notes)
    parts = [f"### {name}", escaped(its.about), *(f"`{line}`" for line in its.usage.strip().splitlines())]
    parts += [options_list(own)] if own else []
    parts += [" ".join(links)] if links else []
    return parts + ([verbatim(notes)] if notes else [])


def without_repetition(notes: str) -> str:
    notes = "\n\n".join(part for part in notes.split("\n\n") if not part.startswith(IN_THE_RUNBOOK))
    kept = "\n".join(line for line in notes.splitlines() if not PLAIN_EXAMPLE.fullmatch(line))
    return re.sub(r"Examples?:\s*\Z", "", kept).strip()


def flags(options: list[Option]) -> str:
    return ", ".join(f"`{flag.split(', ')[-1].split()[0]}`" for flag, _ in options)


def options_list(options: list[Option]) -> str:
    def item(flag: str, text: str) -> str:
        variable = VARIABLE.search(text)
        name = f"`{flag}`, `${variable[1]}`" if variable else f"`{flag}`"
        return f"- {name}: {escaped(VARIABLE.sub('', text))}"

    return "\n".join(item(flag, text) for flag, text in options)


def table(left: str, right: str, rows: list[tuple[str, str]]) -> str:
    lines = [(left, right), ("---", "---"), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", r"\|") for cell in line) + " |" for line in lines)


def escaped(text: str) -> str:
    """Outside of backticks, Markdown would take these for markup."""
    parts = text.split("`")
    parts[::2] = [re.sub(r"[<*]", r"\\\g<0>", part) for part in parts[::2]]
    return "`".join(parts)


def verbatim(text: str) -> str:
    return f"```text\n{text.rstrip()}\n```"


if __name__ == "__main__":
    PAGE.write_text(page(sys.argv[1]))
