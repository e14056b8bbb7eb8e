"""The programs of one version of Metronome."""
import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

from .machine import ROOT, Failure, output

BENCHES = "etcd", "replicated"
# One invocation for all programs, so that they share every dependency.
CARGO = [
    "cargo", "build", "--release", "--locked", "--message-format=json-render-diagnostics",
    "--package=harness", "--bin=metronome", "--package=benches", "--features=benches/etcd,benches/openraft",
    *(f"--bench={name}" for name in BENCHES),
]


@dataclass(frozen=True)
class Build:
    description: str
    programs: dict[str, Path]  # `metronome` and BENCHES; a prebuilt one may lack some


def today() -> Build:
    commit = output("git", "describe", "--always", "--dirty", "--exclude=*", "--abbrev=8").strip()
    return Build(f"commit `{commit}`, release build", _compile(ROOT))


def released(release: str) -> Build:
    source = Path(output(ROOT / ".ci/released", "source").strip())
    target = json.loads(output("cargo", "metadata", "--no-deps", "--format-version=1"))["target_directory"]
    # In the same target directory, its binary would replace today's.
    return Build(f"{release}, release build", _compile(source, f"--target-dir={target}/release-{release}"))


def prebuilt(path: Path) -> Build:
    """`path` is the binary, or a directory such as target/release, in which the newest benchmarks count."""
    path = path.resolve()
    programs = {"metronome": path / "metronome" if path.is_dir() else path}
    for name in BENCHES:
        if found := [file for file in path.glob(f"**/{name}-*") if file.is_file() and not file.suffix]:
            programs[name] = max(found, key=lambda file: file.stat().st_mtime)
    version = output(programs["metronome"], "--version").split()[-1]
    return Build(f"{version}, prebuilt: commit and profile unknown", programs)


def _compile(source: Path, *options: str) -> dict[str, Path]:
    done = subprocess.run([*CARGO, *options], cwd=source, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        raise Failure(f"cannot build {source}")
    messages = map(json.loads, done.stdout.splitlines())
    return {message["target"]["name"]: Path(message["executable"]) for message in messages if message.get("executable")}
