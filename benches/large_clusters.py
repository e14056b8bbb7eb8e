#!/usr/bin/env python3
"""Large clusters of real processes, on the machines of .ci/beneath. Their agent is a shell script that only keeps a file.

    benches/large_clusters.py METRONOME-BINARY members [COUNT]  16 members with four services each, of which one is lost
    benches/large_clusters.py METRONOME-BINARY hosts [COUNT]    3 members and 500 remote hosts with a service each; 100 more services on a member, which is lost
    benches/large_clusters.py METRONOME-BINARY probes [COUNT]   300 stopped resources are probed on 3 members: by this program, and by Debian's Pacemaker
    benches/large_clusters.py METRONOME-BINARY tools [COUNT]    how long tools take where 5,000 resources were probed on 3 members and 5 hosts
    benches/large_clusters.py METRONOME-BINARY fenced OTHER-BINARY [COUNT]
                                                                with fencing: a cold start of 1,000 services on 3 members, and a failover, by both programs.
                                                                The other one needs an absolute path outside /tmp

Needs root, iproute2 and curl. All hosts are processes of one more machine. Only `fenced` fences, and monitors run every 10 s, those of the connections every 30 s.
All machines see the load of the real one, so `load-threshold` is out of reach.
"""
import glob, importlib.machinery, importlib.util, os, re, shutil, statistics, sys, time

HERE = os.path.dirname(os.path.abspath(__file__))
loader = importlib.machinery.SourceFileLoader("beneath", os.path.join(HERE, "../.ci/beneath"))
beneath = importlib.util.module_from_spec(importlib.util.spec_from_loader("beneath", loader))
loader.exec_module(beneath)
beneath.PATIENCE = 900
PROGRAM, KEY, RUNNING = "/tmp/metronome", "/etc/corosync/authkey", "/tmp/running"

AGENT = f"""#!/bin/sh
state={RUNNING}/$OCF_RESOURCE_INSTANCE@$OCF_RESKEY_CRM_meta_on_node
case $1 in
    meta-data) echo '<resource-agent name="idle"><version>1.0</version><parameters/><actions/></resource-agent>';;
    monitor) [ -e "$state" ] || exit 7;;
    start) : >"$state";;
    stop) rm -f "$state";;
esac
"""


def running(pattern):
    return len(glob.glob(f"{RUNNING}/{pattern}"))


def cluster(hosts, lines, services, size=3):
    """The members, once all services run."""
    beneath.write("/usr/lib/ocf/resource.d/bench/idle", AGENT, 0o755)
    os.mkdir(RUNNING)
    beneath.configure(size)
    *members, far = (beneath.Machine(number) for number in range(1, size + 2))
    for host in range(hosts):
        far.start(f"h{host}", f"{PROGRAM} remote --key {KEY} --port {4000 + host} --state-dir /var/lib/h{host} --socket /run/h{host}.sock")
    for member in members:
        member.start("node", f"{PROGRAM} node --remote-key {KEY}")
    beneath.expect("", lambda: members[0].says(f"{PROGRAM} crm_mon --output-as=xml").count(' online="true"'), size)
    beneath.expect("", lambda: len(far.says("ss -Htl").splitlines()), hosts)
    connections = [f"primitive h{host} ocf:pacemaker:remote params server=10.96.0.4 port={4000 + host} op monitor interval=30s" for host in range(hosts)]
    beneath.write("/tmp/configuration", "\n".join(["property stonith-enabled=false load-threshold=100000%", "rsc_defaults resource-stickiness=1", *connections, *lines]))
    begin = time.monotonic()
    members[0].must(f"{PROGRAM} crm configure load update /tmp/configuration")
    beneath.expect("", lambda: running("*"), services)
    members[0].must(f"{PROGRAM} crm_resource --wait")
    print(f"{services} services run {time.monotonic() - begin:.1f} s after they were configured", flush=True)
    return members


def used(member):
    """Seconds of processor time, and MB of memory, of a member's own processes."""
    rows = [row.split() for row in member.must("cat /proc/[0-9]*/stat 2>/dev/null; true").splitlines() if "(metronome)" in row]
    return sum(int(row[13]) + int(row[14]) for row in rows) / os.sysconf("SC_CLK_TCK"), sum(int(row[23]) for row in rows) * os.sysconf("SC_PAGE_SIZE") / 1e6


def coordinator(members):
    name = re.search(r"Current DC: (\S+)", members[0].must(f"{PROGRAM} crm_mon -1"))[1]
    return next(member for member in members if member.name == name)


def members(count="16"):
    count = int(count)
    *others, last = cluster(0, [f"primitive d{service} ocf:bench:idle op monitor interval=10s" for service in range(4 * count)], 4 * count, count)
    lost, begin = running(f"*@{last.name}"), time.monotonic()
    last.says("sh -c 'kill -9 -1'")
    while running("*") < 4 * count + lost and time.monotonic() < begin + beneath.PATIENCE:
        time.sleep(0.05)
    print(f"{last.name} is killed with everything on it: {running('*') - 4 * count} of its {lost} services run elsewhere after {time.monotonic() - begin:.1f} s")
    print(f"the others have used {sum(used(member)[0] for member in others):.1f} s of processor time")


def hosts(count="500"):
    count, lines = int(count), []
    for host in range(count):
        lines += [f"primitive d{host} ocf:bench:idle op monitor interval=10s", f"location l{host} d{host} resource-discovery=exclusive 100: h{host}"]
    for service in range(100):
        lines.append(f"primitive m{service} ocf:bench:idle op monitor interval=10s")
        lines += [f"location m{service}-{n} m{service} resource-discovery=exclusive {100 if n == 3 else 0}: n{n}" for n in (1, 2, 3)]
    members = cluster(count, lines, count + 100)
    first = coordinator(members)
    (before, _), begin = used(first), time.monotonic()
    time.sleep(30)
    after, memory = used(first)
    print(f"the coordinator {first.name} uses {(after - before) / (time.monotonic() - begin):.1%} of a processor, and {memory:.0f} MB", flush=True)
    begin = time.monotonic()
    members[2].says("sh -c 'kill -9 -1'")
    while running("m*@n[12]") < 100 and time.monotonic() < begin + beneath.PATIENCE:
        time.sleep(0.05)
    print(f"n3 is killed with everything on it: {running('m*@n[12]')} of its services run elsewhere after {time.monotonic() - begin:.1f} s", flush=True)
    members[0].must(f"{PROGRAM} crm_resource --wait")
    print(f"its connections to hosts have moved, and the cluster is at rest, after {time.monotonic() - begin:.1f} s")


def probes(count="300"):
    beneath.write("/usr/lib/ocf/resource.d/bench/idle", AGENT, 0o755)
    beneath.configure(3)
    resources = "".join(f'<primitive id="d{n}" class="ocf" provider="bench" type="idle"/>' for n in range(int(count)))
    beneath.write("/tmp/resources.xml", f"<resources>{resources}</resources>")
    machines = [beneath.Machine(number) for number in (1, 2, 3)]
    for kind, tool in ("Metronome", f"{PROGRAM} "), ("Pacemaker", ""):
        for machine in machines:
            machine.must("mkdir -p /var/lib/pacemaker/cib /var/lib/pacemaker/pengine /var/lib/pacemaker/cores; chown -R hacluster:haclient /var/lib/pacemaker /var/log/pacemaker")
            if not tool:
                machine.start_ring("corosync")
            machine.start("node", f"{PROGRAM} node" if tool else "pacemakerd")
        first = machines[0]
        beneath.expect("", lambda: first.says(f"{tool}crm_mon -1"), "Online: [ n1 n2 n3 ]")
        for name, value in ("stonith-enabled", "false"), ("load-threshold", "100000%"), ("stop-all-resources", "true"):
            first.must(f"{tool}crm_attribute --name {name} --update {value}")
        begin = time.monotonic()
        first.must(f"{tool}cibadmin --replace --scope resources --xml-file /tmp/resources.xml")
        beneath.expect("", lambda: first.says(f"{tool}cibadmin --query --scope status").count('rc-code="7"'), 3 * int(count))
        print(f"{kind} has the results of {3 * int(count)} probes after {time.monotonic() - begin:.1f} s", flush=True)
        for machine in machines:
            machine.power_off()
            shutil.rmtree(f"/tmp/{machine.name}")
            machine.boot()


def fenced(other, count="1000"):
    count, times = int(count), {}
    beneath.write("/usr/lib/ocf/resource.d/bench/idle", AGENT, 0o755)
    beneath.write("/usr/sbin/fence_switch", beneath.FENCE_AGENT.replace("touch /tmp/$node/off", f"rm -f {RUNNING}/*@$node"), 0o755)
    beneath.configure(3)
    os.mkdir(RUNNING)
    lines = ["property load-threshold=100000%", "rsc_defaults resource-stickiness=1", "primitive switch stonith:fence_switch params pcmk_host_list=n1,n2,n3"]
    beneath.write("/tmp/configuration", "\n".join(lines + [f"primitive d{service} ocf:bench:idle" for service in range(count)]))
    machines = [beneath.Machine(number) for number in (1, 2, 3)]

    def seconds_until(is_done):
        begin = time.monotonic()
        while not is_done():
            if time.monotonic() > begin + beneath.PATIENCE:
                beneath.fail(f"{running('*')} services run")
            time.sleep(0.1)
        return time.monotonic() - begin

    def power_cycle(keeps_disks):
        for machine in machines:
            machine.power_off()
            if not keeps_disks:
                shutil.rmtree(f"/tmp/{machine.name}")
            machine.boot()
        for path in glob.glob(f"{RUNNING}/*"):
            os.remove(path)

    for program in PROGRAM, other, other, PROGRAM:
        for machine in machines:
            machine.start("node", f"{program} node")
        beneath.expect("", lambda: machines[0].says(f"{program} crm_mon -1"), "Online: [ n1 n2 n3 ]")
        machines[0].must(f"{program} crm -F configure load update /tmp/configuration")
        power_cycle(keeps_disks=True)
        for machine in machines:
            machine.start("node", f"{program} node")
        cold = seconds_until(lambda: running("*") == count)
        machines[0].must(f"{program} crm_resource --wait")
        leader = re.search(r"Current DC: (\S+)", machines[0].must(f"{program} crm_mon -1"))[1]
        lost = next(machine for machine in machines if machine.name != leader)
        moved = running(f"*@{lost.name}")
        lost.power_off()
        failover = seconds_until(lambda: running(f"*@{lost.name}") == 0 and running("*") == count)
        print(f"{program}: cold start {cold:.1f} s, failover of {moved} services {failover:.1f} s", flush=True)
        times.setdefault(program, []).append((cold, failover))
        power_cycle(keeps_disks=False)
    ours, theirs = ([sum(column) for column in zip(*times[program])] for program in (PROGRAM, other))
    print(f"against the other program: cold start {ours[0] / theirs[0]:.2f}, failover {ours[1] / theirs[1]:.2f}")


def tools(count="5000"):
    member = cluster(5, [f"primitive d{service} ocf:bench:idle" for service in range(int(count))], int(count))[1]
    print(member.must(f"{PROGRAM} cibadmin -Q | grep -c '<lrm_rsc_op'").strip(), "lines of history; the median of five runs:")
    for line in "crm_mon -1", "crm_mon --output-as=xml", "crm status", "crm configure show", "crm configure show d7", "crm_resource --locate -r d7":
        times = []
        for _ in range(5):
            begin = time.monotonic()
            member.must(f"{PROGRAM} {line} >/dev/null")
            times.append(time.monotonic() - begin)
        print(f"  {line:30} {statistics.median(times):.2f} s", flush=True)
    console(member)


def console(member):
    """Its status page: while somebody watches, and when they come back after a change."""
    def page(address):
        begin = time.monotonic()
        return member.must(f"curl -sSfL -b /tmp/cookies -c /tmp/cookies '{address}'"), time.monotonic() - begin

    member.start("console", f"{PROGRAM} console --listen 127.0.0.1:8000 >/tmp/address")
    beneath.expect("", lambda: member.says("cat /tmp/address"), "http")
    invitation = re.search(r"http\S+", member.says("cat /tmp/address"))[0]
    status = invitation.split("?")[0]
    page(invitation)
    beneath.expect("", lambda: page(status)[0], "d0")
    print(f"  {'the console':30} {statistics.median(page(status)[1] for _ in range(5)):.2f} s", flush=True)
    time.sleep(11)
    member.must(f"{PROGRAM} crm_attribute --name cluster-name --update renamed")
    begin = time.monotonic()
    print(f"  {'  after a pause and a change':30} {page(status)[1]:.2f} s", end="")
    while "renamed" not in page(status)[0] and time.monotonic() < begin + beneath.PATIENCE:
        time.sleep(0.05)
    print(f"; it shows the change after {time.monotonic() - begin:.2f} s", flush=True)


if __name__ == "__main__":
    parts = {"members": members, "hosts": hosts, "probes": probes, "fenced": fenced, "tools": tools}
    if sys.argv[1:2] == ["--inside"]:
        beneath.move_in(sys.argv[2])
        parts[sys.argv[3]](*sys.argv[4:])
    elif sys.argv[2:3] and sys.argv[2] in parts:
        sys.exit(beneath.apart(__file__, os.path.abspath(sys.argv[1]), *sys.argv[2:]).wait())
    else:
        sys.exit(__doc__)
