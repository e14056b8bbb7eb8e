"""Storms: faults at random on real nodes, drawn from a seed that is printed, until the weather is fair again.

    .ci/nodes METRONOME-BINARY --storm SEED [--rounds N | --minutes M]

Each seed is a cluster of three to five nodes, with or without fencing, and eight rounds. A round does two to six of: kill a machine, kill the node's process alone, let it stand
still, let it leave, cut it off, fill its disk, erase what it remembers, set its clock, let an agent hang; meanwhile administrators change attributes from several nodes at once.
60 s after the last fault all nodes are online everywhere, every service runs once, the coordinator has nothing to do, all copies of the configuration are equal, and what was
acknowledged to an administrator is in it. With fencing a service never starts while it runs elsewhere.
"""
import json, os, random, re, shutil, signal, subprocess, tempfile, threading, time

ROUNDS, PATIENCE = 8, 60
FAKETIME = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1"
SERVICES = ("a", "b", "c", "d", "e")

# A service is a file, by which the agent itself sees whether it runs anywhere else.
AGENT = """#!/bin/sh
me=$(hostname) all={directory}/runs/$OCF_RESOURCE_INSTANCE
[ "$1" = meta-data ] || [ ! -e {directory}/hang/$OCF_RESOURCE_INSTANCE.$me ] || sleep 100
case $1 in
  start) touch $all/$me; for one in $(ls $all); do [ $one = $me ] || echo "$(date +%T) $OCF_RESOURCE_INSTANCE starts on $me and runs on $one" >>{directory}/twice; done;;
  stop) rm -f $all/$me;;
  monitor) [ -e $all/$me ] || exit 7;;
  meta-data) echo '<resource-agent name="Once"><version>1</version><longdesc/><shortdesc/><parameters/><actions><action name="start" timeout="20"/><action name="stop" timeout="20"/><action name="monitor" timeout="20" interval="10"/><action name="meta-data" timeout="5"/></actions></resource-agent>';;
  *) exit 3;;
esac
"""

# The power switch: everything in the victim's network namespace ends, and with it what runs there.
SWITCH = """#!/bin/sh
while read line; do case $line in action=*) action=${{line#*=}};; port=*|nodename=*|plug=*) victim=${{line#*=}};; esac; done
case ${{action:-metadata}} in
  metadata) echo '<resource-agent name="fence_storm"><parameters/><actions><action name="off"/><action name="reboot"/><action name="on"/><action name="status"/><action name="monitor"/><action name="metadata"/></actions></resource-agent>';;
  off|reboot)
    holder=$(cat {directory}/holder.$victim) || exit 1
    for again in 1 2 3; do
      for process in /proc/[0-9]*; do
        [ $process/ns/net -ef /proc/$holder/ns/net ] || continue
        pid=${{process#/proc/}}; [ $pid = $holder ] || [ $pid = $$ ] || kill -9 $pid 2>/dev/null
      done
    done
    rm -f {directory}/runs/*/$victim;;
esac
"""


class Storm:
    def __init__(self, nodes, binary, seed):
        self.nodes, self.seed, self.dice = nodes, seed, random.Random(seed)
        self.count, self.fencing = self.dice.randint(3, 5), self.dice.random() < 0.6
        nodes.NODES = tuple(range(1, self.count + 1))
        nodes.HOST = self.count + 1
        self.directory = tempfile.mkdtemp(prefix="metronome-storm-")
        for folder in ("hang", "ocf/resource.d/lab", *(f"runs/{r}" for r in SERVICES)):
            os.makedirs(f"{self.directory}/{folder}")
        for path, text in (("ocf/resource.d/lab/Once", AGENT), ("fence_storm", SWITCH)):
            with open(f"{self.directory}/{path}", "w") as f:
                f.write(text.format(directory=self.directory))
            os.chmod(f"{self.directory}/{path}", 0o755)
        self.network = nodes.Network(self.directory)
        transport = "knet" if self.dice.random() < 0.5 else "udpu"
        self.cluster = nodes.Metronome(self.network, binary, transport)
        with open(self.cluster.conf, "w") as f:
            f.write(nodes.corosync_conf(transport, False, nodes.NODES))
        self.acknowledged, self.tried = {}, {}
        self.leaving = set()  # nodes that were told to leave, and may still be about it
        self.ended = set()  # nodes that a fault has ended, and that an operator has to start again
        for i in nodes.NODES:
            with open(f"{self.directory}/holder.{self.name(i)}", "w") as f:
                f.write(str(self.network.holders[i].pid))
            self.inside(i, f"mkdir -p {self.state(i)}; mount -t tmpfs -o size=24m none {self.state(i)}; mount --bind {self.directory}/ocf /usr/lib/ocf")
            self.set_clock(i, 0)

    def name(self, i):
        return f"{self.nodes.PREFIX}{i}"

    def state(self, i):
        return f"{self.directory}/state{i}"

    def inside(self, i, script):
        return self.nodes.run(*self.network.inside(i, "sh", "-c", script))

    def set_clock(self, i, hours):
        with open(f"{self.directory}/clock{i}", "w") as f:
            f.write(f"{hours:+d}h\n")

    # ---- nodes ----

    def process(self, i):
        """The node's process, which its guardian may have started anew."""
        for pid in self.nodes.run("ip", "netns", "pids", self.name(i)).stdout.split():
            try:
                with open(f"/proc/{pid}/cmdline") as f:
                    words = f.read().split("\0")
            except OSError:
                continue
            if "node" in words[1:2] and "guardian" not in words:
                return int(pid)
        return None

    def start(self, i):
        clock = {"LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": f"{self.directory}/clock{i}", "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        within = ("env", *(f"{k}={v}" for k, v in clock.items())) if os.path.exists(FAKETIME) else ()
        self.cluster.start(i, within=within)

    def power_off(self, i):
        self.network.kill_all(i)
        self.cluster.processes.pop(i, None)
        for service in SERVICES:
            if os.path.exists(path := f"{self.directory}/runs/{service}/{self.name(i)}"):
                os.remove(path)

    def signal(self, i, number):
        if (pid := self.process(i)) is not None:
            try:
                os.kill(pid, number)
            except ProcessLookupError:
                pass

    # ---- what happens ----

    def faults(self):
        """What this round does: a list of a word, a node and seconds."""
        kinds = ["power", "process", "pause", "leave", "cut", "fill", "clock", "hang", "erase"]
        plan = [(self.dice.choice(kinds), self.dice.choice(self.nodes.NODES), round(self.dice.uniform(0.1, 9), 1)) for _ in range(self.dice.randint(2, 6))]
        if any(kind == "erase" for kind, *_ in plan):
            # Whoever erases a node while others are away may erase the only new copy: that is his loss, not the cluster's.
            plan = [fault for fault in plan if fault[0] in ("clock", "hang")] + [next(fault for fault in plan if fault[0] == "erase")]
        return plan

    def do(self, kind, i, seconds):
        if kind in ("power", "process", "leave"):
            self.ended.add(i)
        if kind == "power":
            self.power_off(i)
        elif kind == "process":
            self.signal(i, signal.SIGKILL)
        elif kind == "pause":
            self.signal(i, signal.SIGSTOP)
            time.sleep(seconds)
            return self.signal(i, signal.SIGCONT)
        elif kind == "leave":
            self.signal(i, signal.SIGTERM)
            self.leaving.add(i)
        elif kind == "cut":
            self.nodes.run("ip", "link", "set", f"{self.nodes.PREFIX}v{i}", "down")
        elif kind == "fill":
            self.inside(i, f"dd if=/dev/zero of={self.state(i)}/full bs=64k 2>/dev/null")
        elif kind == "clock":
            self.set_clock(i, int(seconds * 10) - 45)
        elif kind == "hang":
            open(f"{self.directory}/hang/{SERVICES[i - 1]}.{self.name(i)}", "w").close()
        elif kind == "erase":
            self.power_off(i)
            self.inside(i, f"rm -rf {self.state(i)}/*")
            time.sleep(seconds)
            return self.start(i)
        time.sleep(seconds)

    def administrate(self, i, end):
        """Somebody who sets an attribute of his own again and again, and remembers what was acknowledged."""
        who = f"admin-{i}"
        while not end.is_set():
            value = self.tried.get(who, 0) + 1
            self.tried[who] = value
            if self.cluster.tool(i, "crm_attribute", "-t", "crm_config", "-n", who, "-v", str(value)).returncode == 0:
                self.acknowledged[who] = value
            end.wait(0.7)

    def repair(self):
        """Everything that an operator does the morning after; returns who has ended though nothing was done to it."""
        for path in os.listdir(f"{self.directory}/hang"):
            os.remove(f"{self.directory}/hang/{path}")
        for i in self.nodes.NODES:
            self.nodes.run("ip", "link", "set", f"{self.nodes.PREFIX}v{i}", "up")
            self.inside(i, f"rm -f {self.state(i)}/full")
            self.signal(i, signal.SIGCONT)
        # Who leaves does so in the end, and is started after that.
        for i in self.leaving:
            self.cluster.wait(lambda: self.process(i) is None, PATIENCE)
        self.leaving.clear()
        # With fencing, any node may have been shot.
        unbidden = [] if self.fencing else [self.name(i) for i in self.nodes.NODES if i not in self.ended and self.process(i) is None]
        self.ended.clear()
        for i in self.nodes.NODES:
            self.revive(i)
        return unbidden

    def revive(self, i):
        if self.process(i) is None:
            self.start(i)

    # ---- what must hold ----

    def wrong(self):
        """What is not yet as it should be."""
        everybody = " ".join(self.name(i) for i in self.nodes.NODES)
        for i in self.nodes.NODES:
            shown = self.cluster.tool(i, "crm_mon", "-1").stdout
            if f"Online: [ {everybody} ]" not in shown:
                lines = re.findall(r"(?:Online|OFFLINE|UNCLEAN|Node \S+:).*", shown)
                return f"{self.name(i)} shows {lines or 'nothing'}"
        for service in SERVICES:
            if len(where := os.listdir(f"{self.directory}/runs/{service}")) != 1:
                return f"{service} runs on {where}"
        if self.nodes.CHANGES.search(simulated := self.cluster.tool(1, "crm_simulate", "-L", "-R").stdout):
            return f"there is something left to do: {self.nodes.CHANGES.search(simulated).group(0).strip()}"
        if len(copies := {self.cluster.version_and_digest(i) for i in self.nodes.NODES}) != 1:
            return f"copies differ: {copies}"
        cib = self.cluster.tool(1, "cibadmin", "-Q", "-o", "crm_config").stdout
        for who, value in self.acknowledged.items():
            found = re.search(rf'name="{who}" value="(\d+)"', cib)
            if not found or not value <= int(found.group(1)) <= self.tried[who]:
                return f"{who} was told that {value} is set, and finds {found and found.group(1)}"
        return None

    def settle(self, patience):
        """Seconds until all holds, or what does not."""
        begin = time.monotonic()
        cleaned = begin + 8
        while (wrong := self.wrong()) is not None:
            passed = time.monotonic()
            if passed > begin + patience:
                return None, wrong
            if passed > cleaned:
                # Agents that hung have failed for good where they did; with fencing, nodes may have been shot meanwhile.
                for i in self.nodes.NODES if self.fencing else ():
                    self.revive(i)
                for service in SERVICES:
                    self.cluster.tool(1, "crm", "resource", "cleanup", service)
                cleaned = passed + 15
            time.sleep(0.3)
        return time.monotonic() - begin, None

    def begin(self):
        for i in self.nodes.NODES:
            self.start(i)
        text = "".join(f"primitive {r} ocf:lab:Once op monitor interval=2s timeout=8s op start interval=0 timeout=8s op stop interval=0 timeout=8s\n" for r in SERVICES)
        text += "".join(f"location {r}-likes {r} 50: {self.name(i)}\n" for r, i in zip(SERVICES, self.nodes.NODES)) + "property dc-deadtime=5s cluster-recheck-interval=20s "
        text += "stonith-enabled=" + (f"true\nprimitive switch stonith:fence_storm params pcmk_host_list=\"{' '.join(map(self.name, self.nodes.NODES))}\" pcmk_host_check=static-list\n"
                                      if self.fencing else "false\n")
        said = []

        def loaded():
            # The power switch is where nodes find it and the shell does not: -F takes it all the same.
            said[:] = [self.cluster.tool(1, "crm", "-F", "configure", "load", "update", "-", text=text)]
            return said[0].returncode == 0

        return self.settle(PATIENCE) if self.cluster.wait(loaded, 40) else (None, said[0].stderr)

    def round(self, number):
        """One round; what is wrong after it, or None."""
        self.dice = random.Random(f"{self.seed}.{number}")
        plan, end = self.faults(), threading.Event()
        admins = [threading.Thread(target=self.administrate, args=(i, end)) for i in self.nodes.NODES[:self.dice.randint(1, 3)]]
        for thread in admins:
            thread.start()
        for fault in plan:
            self.do(*fault)
        end.set()
        for thread in admins:
            thread.join()
        unbidden = self.repair()
        seconds, wrong = self.settle(PATIENCE)
        if unbidden:
            wrong = f"{wrong or 'all well at the end'}, but {' '.join(unbidden)} had ended by itself"
        twice = f"{self.directory}/twice"
        if self.fencing and os.path.exists(twice):
            with open(twice) as f:
                wrong = f"{wrong or 'all well at the end'}, but {f.read().strip()}"
        done = ", ".join(f"{kind} {i} {s}s" for kind, i, s in plan)
        print(f"  {self.seed}.{number}: {done}: {f'fair after {seconds:.1f} s' if not wrong else f'WRONG: {wrong}'}", flush=True)
        return wrong

    def end(self):
        for i in self.nodes.NODES:
            self.network.kill_all(i)
        self.network.remove()


def storms(nodes, binary, seed, rounds, minutes):
    """Storm after storm; returns how many rounds ended badly."""
    until, done, bad = time.monotonic() + minutes * 60 if minutes else None, 0, 0
    go_on = lambda: time.monotonic() < until if until else done < rounds
    while go_on():
        storm = Storm(nodes, binary, seed)
        fenced = "fencing" if storm.fencing else "no fencing"
        print(f"storm {seed}: {storm.count} nodes, {fenced}", flush=True)
        begun, wrong = storm.begin(), None
        if begun[1]:
            print(f"  it does not begin: {begun[1]}")
            wrong = "begin"
        number = 0
        while not wrong and number < ROUNDS and go_on():
            wrong = storm.round(number)
            number, done = number + 1, done + 1
        if wrong:
            bad += 1
            for i in nodes.NODES:
                storm.inside(i, f"cp -r {storm.state(i)} {storm.directory}/kept{i}")
            print(f"  logs: {storm.directory}; again: --storm {seed}", flush=True)
        storm.end()
        if not wrong:
            shutil.rmtree(storm.directory, ignore_errors=True)
        seed += 1
    print(f"{done} rounds, {bad} ended badly")
    return bad
