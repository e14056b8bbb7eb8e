"""Our packages replace everything that they remove, on Debian 12 and 13, and Pacemaker can come back."""
import os
import re
import tomllib
import unittest
from fnmatch import fnmatchcase
from pathlib import Path

from lab import Lab, Lab12, Lab13, host, needs
from lab.cache import CACHE
from lab.debian import REPLACED, Debian
from lab.settings import package

APT = "DEBIAN_FRONTEND=noninteractive apt-get --yes --no-install-recommends"
PASSWORD = "top $ecret='1'"
PLUGIN = """#!/bin/sh
case $1 in
gethosts) echo $hostlist;;
reset|off|on) echo "$1 $2 $password" >/run/fenced; cat /proc/$PPID/cmdline >/run/caller; [ ! -e /run/broken ];;
status) [ ! -e /run/broken ];;
getconfignames) echo hostlist password;;
getinfo-xml) echo '<parameters><parameter name="hostlist"><content type="string"/></parameter></parameters>';;
getinfo-*) echo lab;;
esac
"""


def debians_package(root: Path, name: str) -> Path:
    """Downloads a package of the system in `root`, once for each version."""
    apt = ["apt-get", f"-oDir::State={root}/var/lib/apt", f"-oDir::State::status={root}/var/lib/dpkg/status",
           f"-oDir::Etc::SourceList={root}/etc/apt/sources.list",
           f"-oDir::Etc::SourceParts={root}/etc/apt/sources.list.d"]
    source = "corosync" if name == "corosync" else "pacemaker"
    version = host.must("dpkg-query", f"--admindir={root}/var/lib/dpkg", "-Wf${Version}", source)
    folder = CACHE / "debs" / f"{name}_{version}"
    if not any(folder.glob("*.deb")):
        folder.mkdir(parents=True, exist_ok=True)
        host.must(*apt, f"-oDir::Cache={folder}", "download", f"{name}={version}", cwd=folder)
    return next(folder.glob("*.deb"))


def files(deb: Path) -> set[str]:
    """The files, links and empty directories of a package."""
    names = (line.split()[5].lstrip(".").rstrip("/") for line in host.must("dpkg-deb", "-c", deb).splitlines())
    paths = {re.sub("^/lib(?=/|$)", "/usr/lib", name) for name in names if name}
    return paths - {os.path.dirname(path) for path in paths}


def client(lab: Lab, line: str) -> str:
    return host.output(lab.client(1, line, 300), line)


class Files(unittest.TestCase):
    def test_every_file_is_provided_or_listed(self) -> None:
        absent: set[str] = set()
        common = files(package("metronome"))
        for ours in package("metronome-in-place"), package("metronome-corosync"):
            for name in host.must("dpkg-deb", "--field", ours, "Conflicts").strip().split(", "):
                for system in Lab12, Lab13:
                    absent |= files(debians_package(system().root(), name)) - files(ours) - common
        listed = tomllib.loads((host.PROJECT / "harness/packaging/not-provided.toml").read_text())
        matches = {pattern: {path for path in absent if fnmatchcase(path, pattern)}
                   for pattern in listed["unneeded"] | listed["missing"]}
        self.assertEqual(absent.difference(*matches.values()), set(), "neither provided nor listed")
        self.assertEqual([pattern for pattern, paths in matches.items() if not paths], [], "listed without need")
        manual = (host.PROJECT / "docs/packages.md").read_text()
        self.assertEqual([name for name in listed["missing"].values() if name not in manual], [], "not documented")


class InPlace(unittest.TestCase):
    def test_debian_12(self) -> None:
        needs("pcs", "crmsh")
        self.there_and_back(Lab12(1))

    def test_debian_13(self) -> None:
        self.there_and_back(Lab13(1))

    def there_and_back(self, lab: Debian) -> None:
        with lab:
            lab.write(1, "/etc/corosync/corosync.conf", lab.conf())
            self.install_and_clean_up(lab)
            lab.up()
            self.plugins_fence(lab)
            self.clients_work(lab)
            self.go_back(lab)

    def install_and_clean_up(self, lab: Debian) -> None:
        state = ("id hacluster && cat /etc/corosync/corosync.conf /etc/default/corosync && stat -c '%n %a %U %G' "
                 "/etc/corosync/uidgid.d /etc/pacemaker /var/lib/pacemaker/* /var/log/pacemaker "
                 "/var/lib/corosync /var/log/corosync")
        before = lab.must(1, state)
        lab.in_place()
        client(lab, f"dpkg --purge {' '.join(REPLACED)}")
        self.assertEqual(lab.must(1, state), before)
        self.assertEqual(lab.must(1, "find $(dpkg -L metronome-in-place | grep -v /man/) -maxdepth 0 -xtype l"), "")
        needed = {"pacemaker-common", "pacemaker-resource-agents", "resource-agents", "cluster-glue", "dbus"}
        plan = client(lab, f"apt-mark auto {' '.join(needed)} && apt-get --simulate autoremove "
                           "-oAPT::AutoRemove::RecommendsImportant=0 -oAPT::AutoRemove::SuggestsImportant=0")
        self.assertEqual(needed & set(re.findall(r"Remv (\S+)", plan)), set())

    def plugins_fence(self, lab: Debian) -> None:
        lab.write(1, "/usr/lib/stonith/plugins/external/lab", PLUGIN)
        lab.create("resources", f"""
            <primitive id="script" class="stonith" type="external/lab"><instance_attributes id="a">
              <nvpair id="a1" name="hostlist" value="far"/><nvpair id="a2" name="password" value="{PASSWORD}"/>
            </instance_attributes></primitive>
            <primitive id="library" class="stonith" type="null"><instance_attributes id="b">
              <nvpair id="b1" name="hostlist" value="other"/></instance_attributes></primitive>""")
        lab.until(lambda: lab.must(1, "crm_mon -1").count("Started") == 2, 60, "both devices run")
        for option, action in ("reboot", "reset"), ("fence", "off"), ("unfence", "on"):
            lab.must(1, f"stonith_admin --{option} far")
            self.assertEqual(lab.must(1, "cat /run/fenced"), f"{action} far {PASSWORD}\n")
        self.assertNotIn(PASSWORD, lab.must(1, "cat /run/caller") + lab.log(1))
        lab.must(1, "stonith_admin --reboot other")
        lab.must(1, "! stonith_admin --reboot unknown --timeout 5")
        lab.must(1, "touch /run/broken && ! stonith_admin --reboot far --timeout 5 && rm /run/broken")

    def clients_work(self, lab: Debian) -> None:
        for line, shows in [
            ("pcs resource create dlm ocf:pacemaker:controld args=-K --disabled && pcs config", "type=controld"),
            ("pcs resource describe ocf:pacemaker:remote", "reconnect_interval"),
            ("pcs stonith describe fence_watchdog", "pcmk_host_list"),
            ("pcs property set no-quorum-policy=freeze && crm configure show", "no-quorum-policy=freeze"),
            ("crm configure property dc-deadtime=3s && crm ra info stonith:external/ipmi", "ipaddr"),
            ("pacemakerd --features", "Supporting v"),
        ]:
            self.assertIn(shows, client(lab, line))

    def go_back(self, lab: Debian) -> None:
        """As docs/moving.md has it for a whole cluster."""
        lab.must(1, "cibadmin --query --scope configuration >saved.xml")
        lab.daemons[1].terminate()
        lab.daemons[1].wait(60)
        lab.must(1, "rm /var/lib/pacemaker/cib/cib* && chown -R hacluster: /var/lib/pacemaker/pengine")
        debs = " ".join(str(debians_package(lab.root(), name)) for name in REPLACED)
        lab.must(1, f"mkdir -p /var/cache/apt/archives && cp {debs} /var/cache/apt/archives")  # a node has no network
        client(lab, f"{APT} -oDpkg::Options::=--force-confold install {debs}")
        self.assertEqual(lab.must(1, "dpkg-divert --list metronome"), "")
        self.assertNotRegex(lab.run(1, f"dpkg --verify {' '.join(REPLACED)}").stdout, "/s?bin/|/lib/")
        lab.pacemaker()
        lab.until(lab.online, 90, "Pacemaker is online")
        lab.must(1, "cibadmin --replace --scope configuration --xml-file saved.xml")
        lab.until(lambda: lab.run(1, "crm_mon -1").stdout.count("Started") == 2, 90, "Pacemaker runs both devices")


class OtherWays(unittest.TestCase):
    def test_the_ring_alone_survives_a_purge_of_corosync(self) -> None:
        with Lab13(1) as lab:
            lab.write(1, "/etc/corosync/corosync.conf", lab.conf())
            lab.install(1, "metronome", "metronome-corosync", remove=("corosync",))
            client(lab, "dpkg --purge corosync")
            lab.must(1, "corosync -t && ls /var/lib/corosync /var/log/corosync /etc/corosync/uidgid.d")

    def test_the_plain_package_has_the_agents_once_pacemaker_is_gone(self) -> None:
        with Lab13(1) as lab:
            lab.install(1, "metronome")
            lab.must(1, "test ! -L /usr/sbin/fence_legacy -a ! -L /usr/lib/ocf/resource.d/pacemaker/controld")
            client(lab, "dpkg --force-depends --remove pacemaker")
            for agent in "ocf:pacemaker:controld", "ocf:pacemaker:remote", "stonith:fence_watchdog", "stonith:null":
                self.assertIn("<parameter ", lab.must(1, f"metronome crm_resource --show-metadata {agent}"))

    def test_agents_learn_the_node_name_from_the_bare_program(self) -> None:
        with Lab(1) as lab:
            lab.must(1, "hostname n1.example.org && rm -f /usr/sbin/pacemakerd")
            lab.up("property stonith-enabled=false\n"
                   "primitive size ocf:heartbeat:NodeUtilization params utilization_hv_memory=false dynamic=false")
            lab.until(lambda: lab.succeeds(1, "crm_attribute -N n1 -z -n cpu -G"), 60, "the agent has found n1")
