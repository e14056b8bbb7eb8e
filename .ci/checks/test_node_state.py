"""Programs that read the state of nodes from `cibadmin`, on installed packages. See rule CB-15.8."""
import time
import unittest

from lab import Lab12, Lab13, stack

# There is no DRBD in a namespace. These stand-ins report a primary that has lost its connection.
DRBDSETUP = """#!/bin/sh
case $* in *dstate*) exec echo UpToDate/DUnknown ;; esac
echo 'exists resource name:r0 role:Primary suspended:no
exists connection name:r0 peer-node-id:1 conn-name:n2 connection:Connecting role:Unknown
exists device name:r0 volume:0 minor:0 disk:UpToDate client:no quorum:yes
exists peer-device name:r0 peer-node-id:1 conn-name:n2 volume:0 replication:Off peer-disk:DUnknown peer-client:no
exists -'
"""
PROC_DRBD = " 0: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C r-----\n"
VARIABLES = ("DRBD_RESOURCE=r0 DRBD_MINOR=0 DRBD_VOLUME=0 DRBD_PEER=n2 DRBD_PEERS=n2 DRBD_CONF=/etc/drbd.conf "
             "DRBD_MY_NODE_ID=0 DRBD_NODE_ID_0=n1 DRBD_NODE_ID_1=n2 DRBD_PEER_NODE_ID=1")
TIMEOUT = 40
OUTDATED, FENCED = 4, 7  # exit codes of the handlers; the expected ones are those on Pacemaker 2.1.5


class Debian12(unittest.TestCase):
    system: type[Lab12 | Lab13] = Lab12

    def setUp(self) -> None:
        self.lab = lab = self.enterContext(self.system(2))
        if stack() != "pacemaker":
            lab.in_place()
        self.start(1, 2)
        lab.switch()
        lab.create("resources", """<clone id="disks"><meta_attributes id="meta">
            <nvpair id="promotable" name="promotable" value="true"/></meta_attributes>
            <primitive id="disk" class="ocf" provider="pacemaker" type="Stateful"/></clone>""")
        lab.must(1, "crm_resource --wait", seconds=60)

    def start(self, *nodes: int) -> None:
        start = self.lab.pacemaker if stack() == "pacemaker" else self.lab.start
        start(*nodes, conf=self.lab.conf(totem="token: 5000", quorum="two_node: 1"))
        self.lab.until(lambda: len(self.lab.online()) == 2, 90, "both nodes are online")

    def handler(self, name: str, connected: bool) -> int:
        for path, text in ("/usr/sbin/drbdsetup", DRBDSETUP), ("/run/proc/drbd", PROC_DRBD):
            self.lab.write(1, path, text.replace("DUnknown", "UpToDate") if connected else text)
        began = time.monotonic()
        done = self.lab.run(1, f"""unshare --mount sh -ec 'mkdir -p /run/real; mount --bind /proc /run/real
            ln -sf /run/real/self /run/real/[0-9]* /run/proc; mount --bind /run/proc /proc
            {VARIABLES} UP_TO_DATE_NODES={"0x3" if connected else "0x1"} \
            /usr/lib/drbd/{name} --master-id disks --timeout {TIMEOUT}'""", seconds=3 * TIMEOUT)
        self.assertLess(time.monotonic() - began, TIMEOUT, f"{name} has waited for its timeout")
        return done.returncode

    def handlers_answer(self, expected: int, peer: str) -> None:
        for suffix in "sh", "9.sh":
            with self.subTest(peer=peer, handler=suffix):
                answer = self.handler(f"crm-fence-peer.{suffix}", connected=False)
                self.assertIn("drbd-fence-by-handler", self.lab.must(1, "cibadmin -Q -o constraints"))
                self.assertEqual(self.handler(f"crm-unfence-peer.{suffix}", connected=True), 0)
                self.assertNotIn("drbd-fence-by-handler", self.lab.must(1, "cibadmin -Q -o constraints"))
                self.assertEqual(answer, expected)

    def test_drbd_handlers(self) -> None:
        lab = self.lab
        lab.unpack("drbd-utils")
        self.handlers_answer(OUTDATED, "online")

        lab.daemons[2].terminate()
        lab.daemons[2].wait(60)
        lab.kill(2)
        lab.until(lambda: "lost" in lab.run(1, "crm_node --list").stdout, 60, "n2 has left")
        self.handlers_answer(FENCED, "stopped")
        self.assertEqual(lab.fenced(), [])

        self.start(2)
        lab.must(1, "crm_resource --wait", seconds=60)
        lab.kill(2)
        lab.until(lab.fenced, 60, "n2 is fenced")
        self.handlers_answer(FENCED, "fenced")

    def test_an_edited_copy_is_written_back(self) -> None:
        for number, write in enumerate(["cibadmin --replace --xml-file new",
                                        "crm_diff --cib -o old -n new | cibadmin --patch --xml-pipe",
                                        "crm_diff --no-version -o old -n new | cibadmin --patch --xml-pipe"]):
            self.assertIn('in_ccm="true" crmd="online"', self.lab.must(1, "cibadmin -Q | tee old new"))
            self.lab.must(1, f"CIB_file=new crm_attribute --name edit --update {number} && {write}")
            self.assertEqual(self.lab.must(1, "crm_resource --wait && crm_attribute --name edit -Gq"), f"{number}\n")
        self.assertNotIn("ignored the changes", self.lab.log(1))
        self.lab.must(1, "cibadmin -Q --xpath '//node_state[@in_ccm > 1]'")


class Debian13(Debian12):
    system = Lab13
