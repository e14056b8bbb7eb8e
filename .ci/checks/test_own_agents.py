"""The agents that we ship, where things go wrong. The DLM and the fencer are stand-ins here."""
import unittest

from lab import Lab, host

CONTROLD = host.PROJECT / "harness/packaging/ocf/controld"
STAND_INS = {
    "dlm_controld": "d=/sys/kernel/config/dlm/cluster/comms/1; mkdir -p $d; echo 10.97.0.1 >$d/addr_list\n"
                    "cp /bin/sleep /run/dlm_controld; /run/dlm_controld 60 >/dev/null 2>&1 &",
    "dlm_tool": 'echo "$DLM"',
    "stonith_admin": 'case $1 in --reboot) echo "fence $2";; *) echo "<fence_event status=\\"$FENCING\\"/>";; esac',
    "dlm_stonith": "# libstonithd.so.26",
    "ldconfig": 'echo "libstonithd.so.${ABI:-26} (libc6)"',
    "sleep": "exec /bin/sleep 0.1",
}


class Agents(unittest.TestCase):
    def test_controld(self) -> None:
        locks = "mkdir /sys/kernel/dlm/fs"
        waits = "DLM='new status    wait fencing'"
        with Lab(1) as lab:
            lab.up()
            for name, text in STAND_INS.items():
                lab.write(1, f"/run/bin/{name}", f"#!/bin/sh\n{text}\n")
            prelude = (f"PATH=/run/bin:{lab.paths[1]}; ra() {{ {CONTROLD} $1; echo $?; }}; "
                       "mount -t tmpfs none /sys/kernel && mkdir -p /sys/kernel/dlm /sys/kernel/config/dlm || exit")
            for line, expected in [
                ("ra monitor; ra start; ra start; ra monitor; ra stop; ra stop; ra monitor", "7 0 0 0 0 0 7"),
                (f"{locks}; ra monitor; ra start; ra stop", "fence n1 1 fence n1 1 fence n1 1"),
                (f"ra start; {locks}; DLM=stateful_merge_wait=0 ra monitor", "0 0"),
                (f"ra start; {locks}; DLM=stateful_merge_wait=1 ra monitor", "0 fence n1 1"),
                ("ra start; DLM=stateful_merge_wait=1 ra monitor", "0 1"),
                (f"ra start; {locks}; {waits} FENCING=pending ra monitor", "0 0"),
                (f"ra start; {locks}; {waits} FENCING=failed ra monitor", "0 fence n1 1"),
                ("ra start 2>&1 | grep -c libstonithd", "0"),
                ("ABI=56 ra start 2>&1 | grep -c libstonithd", "1"),
                ("OCF_RESKEY_CRM_meta_globally_unique=true ra start", "6"),
                ("export OCF_RESKEY_daemon=absent; ra start; ra monitor; ra stop", "5 7 0"),
                ("OCF_RESKEY_daemon=true ra start", "1"),
                ("METRONOME_SOCKET=/run/none ra start", "1"),
                ("crm_attribute -n stonith-enabled -v off; ra start; ra monitor", "6 7"),
                ("OCF_RESKEY_allow_stonith_disabled=true ra start", "0"),
                ("crm_attribute -n stonith-enabled -D >&2; crm_attribute -n fencing-enabled -v no; ra start", "6"),
            ]:
                with self.subTest(line):
                    result = lab.client(1, f"{prelude}; {line}")
                    self.assertEqual(" ".join(result.stdout.split()), expected, result.stderr)

    def test_fence_agents_never_claim_what_they_have_not_done(self) -> None:
        with Lab(1) as lab:
            device = "plugin = null\n\n# a comment\nhostlist=a b\n"
            self.assertEqual(lab.must(1, "fence_legacy", device + "option=LIST").split(), ["a", "b"])
            for text, status in [
                ("nodename=a", 0), ("action=off", 1), ("nodename=-L", 1), ("nodename=a\naction=dance", 1),
                ("nodename=a\nplugin=absent", 1), ("nodename=a\nstonith=absent", 1), ("nodename=a\nx=secret\0", 1),
                ("nodename=a\nsecret", 2), ("=secret", 2), ("nodename=a\n" + "#" * 2**20, 1),
            ]:
                with self.subTest(text[:40]):
                    result = lab.run(1, "fence_legacy", device + text)
                    self.assertEqual(result.returncode, status, result.stderr)
                    self.assertNotIn("secret", result.stdout + result.stderr)
            for text in "", "action=off\nnodename=a", "action=reboot\nplug=a":
                self.assertEqual(lab.run(1, "fence_watchdog", text).returncode, 1)
