"""Prints the version of the release, or fails if the files that name it disagree."""

import json
import re
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CHART = "deploy/helm/ftqueue/Chart.yaml"
NPM = "clients/typescript/package.json"


def in_toml(path: str, table: str) -> str:
    return str(tomllib.loads((ROOT / path).read_text())[table].get("version", "no version"))


def in_chart(key: str) -> str:
    found = re.search(rf"""^{key}: *["']?([^"'\s]+)""", (ROOT / CHART).read_text(), re.MULTILINE)
    return found[1] if found else "no version"


def main() -> None:
    versions = {
        "Cargo.toml": in_toml("Cargo.toml", "package"),
        "clients/python/pyproject.toml": in_toml("clients/python/pyproject.toml", "project"),
        "clients/python/binary/pyproject.toml": in_toml("clients/python/binary/pyproject.toml", "project"),
        NPM: json.loads((ROOT / NPM).read_text()).get("version", "no version"),
        f"{CHART}, version": in_chart("version"),
        f"{CHART}, appVersion": in_chart("appVersion"),
    }
    if len(set(versions.values())) != 1:
        sys.exit("error: the versions disagree:" + "".join(f"\n  {it}  {place}" for place, it in versions.items()))
    version = versions["Cargo.toml"]
    # Cargo, pip and dpkg each spell a suffix such as -rc.1 in their own way.
    if not re.fullmatch(r"\d+\.\d+\.\d+", version):
        sys.exit(f"error: a release's version is three numbers, not {version}")
    print(version)


if __name__ == "__main__":
    main()
