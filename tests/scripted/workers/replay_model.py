"""What a flow must do under changing code, by "Reading the log" in the task convention. It uses no library.

Code is a list of calls in the form of `play.json`: steps, sends, waits for one signal, and `added`. Only a guard shares a name.
"""

from dataclasses import dataclass, field


class Rests(Exception):
    """Ends a run. Its arguments are the state, and the name of the call that has ended it."""


def identity(call):
    """The kind and the name."""
    kind = next(kind for kind in ("step", "send", "wait", "added") if kind in call)
    return kind, call[kind][0] if kind == "wait" else call[kind]


@dataclass
class Job:
    log: list = field(default_factory=list)
    signals: set = field(default_factory=set)
    state: str = "new"  # or waiting, stalled or done
    at: str = ""  # the name of the call at which it waits or is stalled
    outcomes: list = field(default_factory=list)
    fitting: list | None = None  # the last code that did not stall it

    def saved(self, kind):
        return [name for each, name in self.log if each == kind]

    def run(self, code):
        self.outcomes = []
        try:
            read = self._call_all(code, 0)
            for kind, name in self.log[read:]:
                if kind == "wait" and name in self.signals:
                    raise Rests("stalled", name)
            self.state, self.at = "done", ""
        except Rests as rest:
            self.state, self.at = rest.args
        if self.state != "stalled":
            self.fitting = code

    def _call_all(self, calls, read):
        """`read` counts the entries that were taken or passed over. Returns the new count."""
        for call in calls:
            kind, name = entry = identity(call)
            if read == len(self.log) and entry not in self.log:
                self.log.append(entry)
            has_entry = entry in self.log[read:]
            if has_entry:
                read = self.log.index(entry, read) + 1

            if kind == "added":
                is_added = has_entry or any((each, name) in self.log[read:] for each in ("step", "send"))
                read = self._call_all(call.get("then" if is_added else "else", []), read)
            elif not has_entry:
                raise Rests("stalled", name)
            elif kind == "wait" and name not in self.signals:
                raise Rests("waiting", name)
            elif kind != "send":
                # A step returns its name, and the test sends a signal's name as its value.
                self.outcomes.append(name)
        return read
