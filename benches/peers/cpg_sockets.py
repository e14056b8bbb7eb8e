#!/usr/bin/env python3
"""Messages a second and latency through libcpg, on Corosync and on `metronome corosync`, in turns.

    benches/peers/cpg_sockets.py METRONOME-BINARY [SECONDS [ROUNDS]]      (root; a C compiler, Debian's corosync and iproute2)

Three machines of .ci/beneath form a ring over knet with aes256 and sha256, and one over udpu in clear; all else is the default. cpg_bench.c sends on the first
and receives on all. Latency is the time until the sender has its own message back; "answered" is the time until it has an answer of 64 bytes from the
second machine. Prints the medians of the rounds.
"""
import importlib.machinery, importlib.util, os, statistics, subprocess, sys

HERE = os.path.dirname(os.path.abspath(__file__))
loader = importlib.machinery.SourceFileLoader("beneath", os.path.join(HERE, "../../.ci/beneath"))
beneath = importlib.util.module_from_spec(importlib.util.spec_from_loader("beneath", loader))
loader.exec_module(beneath)
SIZES = 64, 4096


def measure(daemon, seconds):
    """Messages a second and the two times in microseconds, for each size."""
    sender, answerer, hearer = ring = beneath.machines(daemon, daemon, daemon)
    answerer.start("bench", "/tmp/cpg_bench 64 0 0 dialogue")
    hearer.start("bench", "/tmp/cpg_bench")
    for size in SIZES:
        messages, took, *times = map(float, sender.must(f"/tmp/cpg_bench {size} {seconds} 3 dialogue").split())
        yield messages / took, *times
    for machine in ring:
        machine.power_off()


def compare(binary, seconds="1", rounds="3"):
    source = open(os.path.join(HERE, "cpg_bench.c")).read()
    beneath.move_in(binary)
    subprocess.run("cc -O2 -x c - -o /tmp/cpg_bench -l:libcpg.so.4".split(), input=source, text=True, check=True)
    print("transport  bytes   messages a second: Metronome  Corosync  ratio   latency in µs: Metronome  Corosync   answered in µs: Metronome  Corosync")
    for transport in "knet", "udpu":
        beneath.configure(3, transport)
        runs = [[list(measure(daemon, seconds)) for daemon in (beneath.OURS, beneath.THEIRS)] for _ in range(int(rounds))]
        for n, size in enumerate(SIZES):
            ours, theirs = ([statistics.median(run[side][n][what] for run in runs) for what in range(3)] for side in (0, 1))
            print(f"{transport:9} {size:6} {ours[0]:30,.0f} {theirs[0]:9,.0f} {ours[0] / theirs[0]:6.1f} {ours[1]:26.0f} {theirs[1]:9.0f} {ours[2]:27.0f} {theirs[2]:9.0f}", flush=True)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--inside"]:
        compare(*sys.argv[2:])
    else:
        sys.exit(beneath.apart(__file__, os.path.abspath(sys.argv[1]), *sys.argv[2:]).wait() if sys.argv[1:] else __doc__)
