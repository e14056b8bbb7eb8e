//! Three clusters that share a service by a ticket. The test plays booth's part: it grants the ticket to one site, and
//! to another when the first is lost.

use harness::sim::Simulation;
use harness::sim::scenario::{Condition, Event};
use std::time::Duration;

/// How long the others wait after they have last heard of the ticket's site: booth's `expire` and `acquire-after`.
const EXPIRY: u64 = 60;

const SITE: &str = "
    primitive db ocf:pacemaker:Dummy op monitor interval=10s
    primitive local ocf:pacemaker:Dummy op monitor interval=10s
    primitive switch stonith:fence_dummy params pcmk_host_list='n1 n2 n3'
    rsc_ticket db-needs-ticket db-ticket: db loss-policy=stop
";

struct Sites {
    all: [Simulation; 3],
    now: Duration,
}

impl Sites {
    fn new(seed: u64) -> Sites {
        let site =
            |at: u64| Simulation::builder(3 * seed + at).nodes(&["n1", "n2", "n3"]).configure(SITE).build().unwrap();
        Sites { all: [0, 1, 2].map(site), now: Duration::ZERO }
    }

    fn running(&self, resource: &str) -> Vec<usize> {
        (0..3).filter(|&at| self.all[at].holds(&Condition::Started(resource.to_owned(), None))).collect()
    }

    /// Lets time pass at all sites alike. The service never runs at two of them.
    fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds * 10 {
            self.now += Duration::from_millis(100);
            for site in &mut self.all {
                site.run_until(self.now);
                assert_eq!(site.violations(), []);
            }
            assert!(self.running("db").len() <= 1, "at {:?}", self.now);
        }
    }

    fn ticket(&mut self, site: usize, word: &str) {
        self.all[site].order_event(Event::Crm(format!("site ticket {word} db-ticket")));
    }

    fn power(&mut self, site: usize, event: fn(String) -> Event) {
        ["n1", "n2", "n3"].into_iter().for_each(|node| self.all[site].order_event(event(node.to_owned())));
    }
}

#[test]
#[ignore = "slow"]
fn a_service_follows_its_ticket_from_site_to_site() {
    let mut sites = Sites::new(1);
    sites.wait(30);
    assert_eq!((sites.running("local"), sites.running("db")), (vec![0, 1, 2], vec![]));
    sites.ticket(0, "grant");
    sites.wait(5);
    assert_eq!(sites.running("db"), [0]);

    // A site that is cut off from the others gives the ticket up when it expires.
    sites.ticket(0, "revoke");
    sites.wait(5);
    sites.ticket(1, "grant");
    sites.wait(5);
    assert_eq!(sites.running("db"), [1]);

    // A site that loses its power comes back without the ticket.
    sites.power(1, Event::Crash);
    sites.wait(EXPIRY);
    sites.ticket(2, "grant");
    sites.power(1, Event::Boot);
    sites.wait(60);
    assert_eq!((sites.running("local"), sites.running("db")), (vec![0, 1, 2], vec![2]));
}
