//! Shards: which member asks for which lock. The locks give exclusion and fencing tokens. [SV-22.3]

use super::replica::link;
use super::{Request, Services, Session, Token};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;

/// A named set of shards.
///
/// A member takes the [`guard`](Self::guard), waits until it [is admitted](Self::admits), and takes the
/// [`membership`](Self::membership). Then it holds the [locks](Self::lock) of its [`share`](Self::share). It acts on a
/// shard only while it has that lock and the guard, and releases the guard last.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sharding {
    name: String,
    count: u16,
}

impl Sharding {
    /// `count` shards, at least one.
    pub fn new(name: &str, count: u16) -> Self {
        Self { name: format!("{name}/shards"), count: count.max(1) }
    }

    /// The shard of a key: the same on all platforms and in all releases.
    pub fn shard_of(&self, key: &[u8]) -> u16 {
        (link(0, key) % u128::from(self.count)) as u16
    }

    fn lock_name(&self, part: impl std::fmt::Display) -> String {
        format!("{}/{}/{part}", self.name, self.count)
    }

    /// The shared lock that keeps out members with another count, which map keys to other shards.
    pub fn guard(&self) -> Request {
        Request::locks([self.name.clone(), self.lock_name("guard")]).shared()
    }

    /// The shared lock whose holders get shards.
    pub fn membership(&self) -> Request {
        Request::lock(self.lock_name("members")).shared()
    }

    /// The lock of a shard.
    pub fn lock(&self, shard: u16) -> Request {
        Request::lock(self.lock_name(shard))
    }

    /// Whether all guards before the one with this token have the same count. Once true, that stays so.
    pub fn admits(&self, services: &Services, guard: Token) -> bool {
        let earlier = |lock: &str| services.holders(lock).iter().filter(|holder| holder.token < guard).count();
        // The end of a session can be undone until it is committed, and its member then has its guard again.
        let is_final = is_certain(services) && services.is_committed(services.committed.last_session_end());
        is_final && earlier(&self.name) == earlier(&self.lock_name("guard"))
    }

    /// The shards that this member should hold; `None` outside of a primary view. Linear in the count.
    pub fn share(&self, services: &Services) -> Option<BTreeSet<u16>> {
        let me = services.session().filter(|_| is_certain(services))?;
        let members = services.holders(&self.lock_name("members")).iter().map(|holder| holder.session).collect();
        let holder = |shard| services.holders(&self.lock_name(shard)).first().map(|holder| holder.session);
        let holders: Vec<Option<Session>> = (0..self.count).map(holder).collect();
        assign(&members, &holders).remove(&me).map(BTreeSet::from_iter)
    }
}

fn is_certain(services: &Services) -> bool {
    services.is_open() && services.tentative.is_empty()
}

/// The even assignment that takes the fewest shards from their holders. No step towards it changes it, so members that
/// compute it at different moments agree.
fn assign<M: Ord + Copy>(members: &BTreeSet<M>, holders: &[Option<M>]) -> BTreeMap<M, Vec<u16>> {
    let mut shares: BTreeMap<M, Vec<u16>> = members.iter().map(|member| (*member, Vec::new())).collect();
    let Some(least) = holders.len().checked_div(members.len()) else { return shares };
    let mut free = BTreeSet::new();
    for (holder, shard) in holders.iter().zip(0..) {
        match holder.and_then(|holder| shares.get_mut(&holder)) {
            Some(share) => share.push(shard),
            None => _ = free.insert(shard),
        }
    }
    // The remainder stays with members that have it already.
    let mut ranked = Vec::from_iter(members);
    ranked.sort_by_key(|member| shares[member].len() <= least);
    let larger = &ranked[..holders.len() % members.len()];
    let mut vacancies = Vec::new();
    for (member, share) in &mut shares {
        let quota = least + usize::from(larger.contains(&member));
        free.extend(share.drain(quota.min(share.len())..));
        vacancies.extend(repeat_n(*member, quota - share.len()));
    }
    vacancies.into_iter().zip(free).for_each(|(member, shard)| shares.entry(member).or_default().push(shard));
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    fn targets(members: &BTreeSet<u32>, holders: &[Option<u32>]) -> Vec<Option<u32>> {
        let shares = assign(members, holders);
        let target = |shard| members.iter().copied().find(|member| shares[member].contains(&shard));
        (0..holders.len() as u16).map(target).collect()
    }

    /// Compares with a search through all assignments of up to five shards.
    #[test]
    fn assignments_are_even_minimal_and_stable() {
        for (shards, members) in (1..=5).flat_map(|shards| (1..=3).map(move |members| (shards, members))) {
            let members = BTreeSet::from_iter(0..members);
            let digits = |n: u32| (0..shards).map(|place| (n >> (2 * place) & 3).checked_sub(1)).collect();
            let all: Vec<Vec<_>> = (0..4_u32.pow(shards)).map(digits).collect();
            let is_even = |holders: &&Vec<_>| {
                let counts = members.iter().map(|m| holders.iter().filter(|holder| **holder == Some(*m)).count());
                counts.clone().sum::<usize>() == holders.len() && counts.clone().max() <= counts.min().map(|n| n + 1)
            };
            let even: Vec<_> = all.iter().filter(is_even).collect();
            for holders in &all {
                let plan = targets(&members, holders);
                let moves = |to: &[_]| (0..to.len()).filter(|i| holders[*i] != to[*i]).collect::<Vec<_>>();
                assert!(even.contains(&&plan), "{holders:?}");
                assert_eq!(Some(moves(&plan).len()), even.iter().map(|to| moves(to).len()).min(), "{holders:?}");
                for (shard, next) in moves(&plan).into_iter().flat_map(|shard| [(shard, None), (shard, plan[shard])]) {
                    let mut later = holders.clone();
                    later[shard] = next;
                    assert_eq!(targets(&members, &later), plan, "{holders:?}, then {later:?}");
                }
            }
        }
    }
}
