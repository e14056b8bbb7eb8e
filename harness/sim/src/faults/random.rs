//! Random faults: a list of events drawn from a seed. It is like the events of a scenario, so a failing run can be
//! shortened by leaving events out and running it again.

use crate::scenario::{AgentFault, At, Between, DiskFault, Event, NetworkSetting, Stretch};
use crate::world::network::USUAL_DELAY;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::time::Duration;

/// Which faults may happen, and when. The number for each kind of fault is its weight in the draw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Faults {
    /// When the first fault may begin, so that the cluster has time to start.
    pub from: Duration,
    /// When the last fault may begin.
    pub until: Duration,
    /// The maximum number of faults that are drawn.
    pub most: u32,
    /// A node loses power, and gets it back later.
    pub crash: u32,
    /// All nodes lose power at once.
    pub blackout: u32,
    /// A process hangs for longer than the token timeout.
    pub pause: u32,
    /// The network splits into two or three parts.
    pub partition: u32,
    /// Datagrams of one node no longer reach another one; those in the other direction do.
    pub cut: u32,
    /// Datagrams are lost, late, or arrive twice.
    pub network: u32,
    /// Agents that fail, hang or are slow.
    pub agent: u32,
    /// Services that crash.
    pub kill: u32,
    /// Clean stop and start of the cluster software.
    pub restart: u32,
    /// Actions of operators: standby, moves, changes of options, maintenance.
    pub operator: u32,
    /// The cluster software crashes, while the machine and its services continue.
    pub die: u32,
    /// One link that goes up and down.
    pub flap: u32,
    /// One of several redundant links fails, flaps, loses datagrams or is slow. Not drawn if there is only one link.
    pub link: u32,
    /// Clocks that jump, and wrong dates.
    pub clock: u32,
    /// Disks that are full or slow.
    pub disk: u32,
    /// Fence devices that fail.
    pub switch: u32,
    /// Highest loss that is drawn, in percent.
    pub loss_percent: u32,
    /// Whether datagrams are also lost all the time, from the first second on.
    pub lossy: bool,
}

impl Faults {
    /// The standard mix.
    pub fn standard() -> Self {
        Faults {
            from: Duration::from_secs(40),
            until: Duration::from_secs(240),
            most: 8,
            crash: 4,
            blackout: 1,
            pause: 2,
            partition: 3,
            cut: 2,
            network: 3,
            agent: 3,
            kill: 3,
            restart: 2,
            operator: 3,
            die: 2,
            flap: 1,
            link: 6,
            clock: 1,
            disk: 2,
            switch: 1,
            loss_percent: 20,
            lossy: false,
        }
    }

    /// Loss up to 20 % from the first second on, and one crash.
    pub fn loss_and_one_crash() -> Self {
        let none = Faults {
            crash: 1,
            blackout: 0,
            pause: 0,
            partition: 0,
            cut: 0,
            network: 0,
            agent: 0,
            kill: 0,
            restart: 0,
            operator: 0,
            die: 0,
            flap: 0,
            link: 0,
            clock: 0,
            disk: 0,
            switch: 0,
            lossy: true,
            ..Self::standard()
        };
        Faults { most: 1, until: Duration::from_secs(60), ..none }
    }

    /// Draws events for a cluster with these nodes, redundant links, resources and fence devices. The last events
    /// repair everything: `heal`, `boot` and `agents well`.
    pub fn plan(
        &self,
        seed: u64,
        nodes: &[String],
        links: u8,
        resources: &[String],
        switches: &[String],
    ) -> Vec<At<Event>> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0x0fa1_7500_0000_0000);
        let mut plan = Plan { rng: &mut rng, nodes, links, resources, switches, events: Vec::new() };
        if self.lossy {
            let loss = plan.loss(self);
            plan.push(Duration::ZERO, Event::Network(NetworkSetting::Loss(loss), None));
        }
        let count = plan.rng.random_range(1..=self.most.max(1));
        for _ in 0..count {
            let span = (self.until - self.from).as_millis() as u64;
            let at = self.from + Duration::from_millis(plan.rng.random_range(0..=span));
            plan.draw(self, at);
        }
        // With constant loss, the run lasts until the cluster has recovered from the crash.
        let end = self.until + Duration::from_secs(if self.lossy { 120 } else { 60 });
        plan.push(end, Event::Heal);
        plan.push(end, Event::Network(NetworkSetting::Loss(0.0), None));
        plan.push(end, Event::Network(NetworkSetting::Duplicate(0.0), None));
        plan.push(end, Event::AgentsWell);
        plan.push(end, Event::Crm("configure property maintenance-mode=false".to_owned()));
        for name in nodes {
            plan.push(end, Event::Disk(name.clone(), DiskFault::Well));
            plan.push(end, Event::Online(name.clone()));
            plan.push(end + Duration::from_secs(1), Event::Boot(name.clone()));
        }
        let mut events = plan.events;
        events.sort_by_key(|e| e.time);
        events
    }
}

/// Adds one kind of fault to a plan.
type Draw<'a, P> = dyn Fn(&mut P, Duration) + 'a;

struct Plan<'a> {
    rng: &'a mut ChaCha8Rng,
    nodes: &'a [String],
    links: u8,
    resources: &'a [String],
    switches: &'a [String],
    events: Vec<At<Event>>,
}

impl Plan<'_> {
    fn push(&mut self, time: Duration, what: Event) {
        self.events.push(At { time, what, line: 0 });
    }

    fn node(&mut self) -> String {
        self.nodes.choose(self.rng).cloned().unwrap_or_default()
    }

    fn later(&mut self, at: Duration, from_s: u64, to_s: u64) -> Duration {
        at + Duration::from_millis(self.rng.random_range(from_s * 1000..=to_s * 1000))
    }

    fn loss(&mut self, faults: &Faults) -> f64 {
        f64::from(self.rng.random_range(1..=faults.loss_percent.max(1))) / 100.0
    }

    fn draw(&mut self, faults: &Faults, at: Duration) {
        let kinds: [(u32, &Draw<'_, Self>); 16] = [
            (faults.crash, &|plan, at| plan.down_and_up(at, Event::Crash, (5, 60))),
            (faults.pause, &Self::pause),
            (faults.partition, &Self::partition),
            (faults.cut, &Self::cut),
            (faults.network, &|plan, at| plan.degrade_network(faults, at)),
            (faults.agent, &Self::agent),
            (faults.kill, &Self::kill),
            (faults.restart, &|plan, at| plan.down_and_up(at, Event::Stop, (10, 60))),
            (faults.operator, &Self::operator),
            (faults.blackout, &Self::blackout),
            (faults.die, &|plan, at| plan.down_and_up(at, Event::Die, (1, 20))),
            (faults.flap, &Self::flap),
            (faults.clock, &Self::clock),
            (faults.disk, &Self::disk),
            (faults.switch, &Self::switch),
            // With a single link, the draw must be the same as without this kind of fault.
            (if self.links > 1 { faults.link } else { 0 }, &|plan, at| plan.link(faults, at)),
        ];
        super::weighted(&kinds, self.rng).unwrap_or(&kinds[0].1)(self, at);
    }

    fn pause(&mut self, at: Duration) {
        let node = self.node();
        let span = Duration::from_millis(self.rng.random_range(200..15_000));
        self.push(at, Event::Pause(node, span));
    }

    fn kill(&mut self, at: Duration) {
        let node = self.node();
        if let Some(resource) = self.resources.choose(self.rng).cloned() {
            self.push(at, Event::Kill(resource, node));
        }
    }

    fn blackout(&mut self, at: Duration) {
        for node in self.nodes {
            self.push(at, Event::Crash(node.clone()));
            let back = self.later(at, 5, 30);
            self.push(back, Event::Boot(node.clone()));
        }
    }

    fn down_and_up(&mut self, at: Duration, down: fn(String) -> Event, seconds: (u64, u64)) {
        let node = self.node();
        self.push(at, down(node.clone()));
        let back = self.later(at, seconds.0, seconds.1);
        self.push(back, Event::Boot(node));
    }

    fn pair(&mut self) -> Option<(String, String)> {
        let (a, b) = (self.node(), self.node());
        (a != b).then_some((a, b))
    }

    fn cut(&mut self, at: Duration) {
        let Some((a, b)) = self.pair() else { return };
        let both = self.rng.random_bool(0.3);
        self.fail(at, Stretch::pair(a, b, both), 30);
    }

    /// Part of the network fails for up to `most` seconds.
    fn fail(&mut self, at: Duration, stretch: Stretch, most: u64) {
        self.push(at, Event::Cut(stretch.clone()));
        let back = self.later(at, 1, most);
        self.push(back, Event::Mend(stretch));
    }

    fn flap(&mut self, at: Duration) {
        let Some((a, b)) = self.pair() else { return };
        let both = self.rng.random_bool(0.7);
        self.up_and_down(at, &Stretch::pair(a, b, both));
    }

    fn up_and_down(&mut self, at: Duration, stretch: &Stretch) {
        let mut time = at;
        for _ in 0..self.rng.random_range(3..=12) {
            self.push(time, Event::Cut(stretch.clone()));
            time += Duration::from_millis(self.rng.random_range(50..3000));
            self.push(time, Event::Mend(stretch.clone()));
            time += Duration::from_millis(self.rng.random_range(50..3000));
        }
    }

    /// One of several links fails: between two nodes, for one node or everywhere.
    fn link(&mut self, faults: &Faults, at: Duration) {
        let link = self.rng.random_range(0..self.links);
        match self.rng.random_range(0..8) {
            0..=2 => {
                let stretch = self.stretch().on(link);
                self.fail(at, stretch, 60);
            }
            3..=5 => {
                let stretch = self.stretch().on(link);
                self.up_and_down(at, &stretch);
            }
            kind => {
                let setting = if kind == 6 { NetworkSetting::Loss(self.loss(faults)) } else { self.spikes(50) };
                let back = self.later(at, 5, 60);
                self.set_network(at, back, setting, Some(link));
            }
        }
    }

    fn spikes(&mut self, most_percent: i32) -> NetworkSetting {
        let most = Duration::from_millis(self.rng.random_range(5..1500));
        NetworkSetting::Spikes(f64::from(self.rng.random_range(1..=most_percent)) / 100.0, most)
    }

    /// Changes a property of the network, and restores its default at `back`.
    fn set_network(&mut self, at: Duration, back: Duration, setting: NetworkSetting, link: Option<u8>) {
        let usual = match setting {
            NetworkSetting::Loss(_) => NetworkSetting::Loss(0.0),
            NetworkSetting::Duplicate(_) => NetworkSetting::Duplicate(0.0),
            NetworkSetting::Spikes(..) => NetworkSetting::Spikes(0.0, Duration::ZERO),
            NetworkSetting::Delay(..) => NetworkSetting::Delay(USUAL_DELAY.0, USUAL_DELAY.1),
        };
        self.push(at, Event::Network(setting, link));
        self.push(back, Event::Network(usual, link));
    }

    fn stretch(&mut self) -> Stretch {
        match self.rng.random_range(0..10) {
            0..=4 => {
                let both = self.rng.random_bool(0.6);
                self.pair().map_or(Between::All.into(), |(a, b)| Stretch::pair(a, b, both))
            }
            5..=7 => Between::Node(self.node()).into(),
            _ => Between::All.into(),
        }
    }

    fn clock(&mut self, at: Duration) {
        let node = self.node();
        if self.rng.random_bool(0.6) {
            let span = Duration::from_millis(self.rng.random_range(100..20_000));
            self.push(at, Event::Jump(node, span));
        } else {
            let off = self.rng.random_range(-7200..=7200);
            self.push(at, Event::Calendar(node.clone(), off));
            self.push(at, Event::Stop(node.clone()));
            let back = self.later(at, 20, 60);
            self.push(back, Event::Boot(node));
        }
    }

    fn disk(&mut self, at: Duration) {
        let node = self.node();
        let back = self.later(at, 5, 60);
        if self.rng.random_bool(0.3) {
            self.push(at, Event::Disk(node.clone(), DiskFault::Full));
            self.push(back, Event::Disk(node.clone(), DiskFault::Well));
            self.push(back, Event::Boot(node));
        } else {
            let slow = Duration::from_millis(self.rng.random_range(1..400));
            self.push(at, Event::Disk(node.clone(), DiskFault::Slow(slow)));
            self.push(back, Event::Disk(node, DiskFault::Well));
        }
    }

    /// The next runs of fence agents fail or hang, on every node.
    fn switch(&mut self, at: Duration) {
        let Some(resource) = self.switches.choose(self.rng).cloned() else { return };
        let action = ["reboot", "off"].choose(self.rng).map(|a| (*a).to_owned());
        let fault = if self.rng.random_bool(0.6) { AgentFault::Fails(1) } else { AgentFault::Hangs };
        let times = Some(self.rng.random_range(1..=12));
        self.push(at, Event::Agent { resource, action, fault, node: None, times });
    }

    fn operator(&mut self, at: Duration) {
        let node = self.node();
        let back = self.later(at, 5, 40);
        let resource = self.resources.choose(self.rng).cloned();
        match (self.rng.random_range(0..5), resource) {
            (0, Some(resource)) => {
                self.push(at, Event::Crm(format!("resource move {resource} {node}")));
                self.push(back, Event::Crm(format!("resource clear {resource}")));
            }
            (1, _) => {
                let limit = self.rng.random_range(0..=3);
                self.push(at, Event::Crm(format!("configure property batch-limit={limit}")));
            }
            (2, Some(resource)) => self.push(at, Event::Crm(format!("resource cleanup {resource}"))),
            (3, _) => {
                self.push(at, Event::Crm("configure property maintenance-mode=true".to_owned()));
                self.push(back, Event::Crm("configure property maintenance-mode=false".to_owned()));
            }
            _ => {
                self.push(at, Event::Standby(node.clone()));
                self.push(back, Event::Online(node));
            }
        }
    }

    fn partition(&mut self, at: Duration) {
        let sides = if self.nodes.len() > 3 { self.rng.random_range(2..=3) } else { 2 };
        let mut parts = vec![Vec::new(); sides];
        for node in self.nodes {
            parts[self.rng.random_range(0..sides)].push(node.clone());
        }
        parts.retain(|p| !p.is_empty());
        if parts.len() > 1 {
            self.push(at, Event::Partition(parts));
            let back = self.later(at, 2, 60);
            self.push(back, Event::Heal);
        }
    }

    fn degrade_network(&mut self, faults: &Faults, at: Duration) {
        let back = self.later(at, 5, 60);
        let setting = match self.rng.random_range(0..4) {
            0 => NetworkSetting::Loss(self.loss(faults)),
            1 => NetworkSetting::Duplicate(0.1),
            2 => NetworkSetting::Delay(USUAL_DELAY.0, Duration::from_millis(self.rng.random_range(1..40))),
            _ => self.spikes(10),
        };
        self.set_network(at, back, setting, None);
    }

    fn agent(&mut self, at: Duration) {
        let Some(resource) = self.resources.choose(self.rng).cloned() else { return };
        let action = ["start", "stop", "monitor"].choose(self.rng).map(|a| (*a).to_owned());
        let fault = match self.rng.random_range(0..5) {
            0 => AgentFault::Fails(1),
            1 => AgentFault::Fails(7),
            2 => AgentFault::Hangs,
            // No cluster can notice a stop that is reported as done and was not, so this is not drawn.
            3 if action.as_deref() != Some("stop") => AgentFault::Lies,
            _ => AgentFault::Slow(Duration::from_secs(self.rng.random_range(1..30))),
        };
        let node = if self.rng.random_bool(0.5) { Some(self.node()) } else { None };
        let times = Some(self.rng.random_range(1..=3));
        self.push(at, Event::Agent { resource, action, fault, node, times });
    }
}

#[cfg(test)]
mod tests {

    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn one_seed_gives_one_plan_and_all_is_healed_at_the_end() {
        let nodes: Vec<String> = ["a", "b", "c"].map(str::to_owned).into();
        let resources = vec!["ip".to_owned()];
        let faults = Faults::standard();
        assert_eq!(faults.plan(7, &nodes, 1, &resources, &[]), faults.plan(7, &nodes, 1, &resources, &[]));
        for seed in 0..200 {
            for links in [0, 3] {
                let plan = faults.plan(seed, &nodes, links, &resources, &[]);
                let last_cut = plan.iter().rposition(|e| matches!(e.what, Event::Cut(..) | Event::Partition(_)));
                let last_heal = plan.iter().rposition(|e| e.what == Event::Heal);
                assert!(last_cut < last_heal);
            }
        }
    }

    #[test]
    fn single_links_fail_only_where_there_are_several() {
        let nodes: Vec<String> = ["a", "b", "c"].map(str::to_owned).into();
        let faults = Faults::standard();
        let of_one_link = |links: u8| {
            let plans = (0..100).flat_map(|seed| faults.plan(seed, &nodes, links, &[], &[]));
            let link = |event: Event| match event {
                Event::Cut(Stretch { link, .. }) | Event::Mend(Stretch { link, .. }) | Event::Network(_, link) => link,
                _ => None,
            };
            plans.filter_map(|e| link(e.what)).collect::<BTreeSet<u8>>()
        };
        assert!(of_one_link(0).is_empty() && of_one_link(1).is_empty());
        assert_eq!(of_one_link(2), [0, 1].into());
        assert_eq!(faults.plan(5, &nodes, 0, &[], &[]), faults.plan(5, &nodes, 1, &[], &[]));
    }
}
