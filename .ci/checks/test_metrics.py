"""What Prometheus is told: by Debian's exporter, which runs our installed tools, and by `metronome metrics`."""
import unittest

from lab import Lab12, needs

RESOURCES = """property stonith-enabled=false
primitive web ocf:pacemaker:Dummy op monitor interval=5s
location likes web 100: n1
node 1: n1 attributes site=a
"""
# Metrics and labels that the published dashboards and rules are made of.
KNOWN = [
    r'ha_cluster_pacemaker_nodes\{node="n1",status="online",type="member"\} 1',
    r'ha_cluster_pacemaker_nodes\{node="n1",status="dc",type="member"\} 1',
    (r'ha_cluster_pacemaker_resources\{agent="ocf:+pacemaker:Dummy",clone="",group="",managed="true",'
     r'node="n1",resource="web",role="started",status="active"\} 1'),
    r'ha_cluster_pacemaker_fail_count\{node="n1",resource="web"\} 0',
    r'ha_cluster_pacemaker_migration_threshold\{node="n1",resource="web"\} ',
    r'ha_cluster_pacemaker_location_constraints\{constraint="likes",node="n1",resource="web",role=""\} 100',
    r'ha_cluster_pacemaker_config_last_change [1-9]',
    r'ha_cluster_pacemaker_stonith_enabled 0',
    r'ha_cluster_corosync_quorate 1',
    r'ha_cluster_corosync_quorum_votes\{type="expected_votes"\} 1',
    r'ha_cluster_corosync_member_votes\{local="true",node="n1",node_id="1"\} 1',
    r'ha_cluster_corosync_ring_errors 0',
    r'ha_cluster_scrape_success\{collector="corosync"\} 1',
    r'ha_cluster_scrape_success\{collector="pacemaker"\} 1',
]
OWN = [
    r'metronome_up 1',
    r'metronome_operations_total\{operation="start",result="ok"\} [1-9]',
    r'metronome_transitions_total\{result="complete"\} [1-9]',
    r'metronome_loop_longest_turn_seconds\{loop="ring"\} ',
    r'metronome_ring_counter_total\{counter="orf_token_rx"\} [1-9]',
]


class Metrics(unittest.TestCase):
    def test_both_exporters(self) -> None:
        needs("prometheus-hacluster-exporter", "curl")
        with Lab12(1) as lab:
            lab.in_place()
            lab.up()
            lab.must(1, "metronome crm configure load update -", RESOURCES)
            lab.until(lambda: "Started n1" in lab.must(1, "crm_mon -1"), 60, "the resource runs")
            lab.spawn(1, "$(command -v ha_cluster_exporter || command -v prometheus-hacluster-exporter) "
                         "--web.listen-address=127.0.0.1:9001 --web.config.file=")
            lab.spawn(1, "metronome metrics --listen 127.0.0.1:9002")
            for port, wanted in (9001, KNOWN), (9002, OWN):
                page = lab.must(1, f"curl -fsS --retry 4 --retry-connrefused http://127.0.0.1:{port}/metrics")
                for metric in wanted:
                    self.assertRegex(page, f"(?m)^{metric}")
