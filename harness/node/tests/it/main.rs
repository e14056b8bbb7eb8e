//! Tests of a node as a program embeds it.

mod cluster;
mod events;
mod faults;
mod members;
mod promotion;
mod requests;
mod restarts;
mod secrets;
mod stored;
mod under_turmoil;

#[test]
#[ignore = "slow"]
fn a_run_under_turmoil_recovers_from_every_fault_and_depends_only_on_its_seed() -> turmoil::Result {
    let log = under_turmoil::simulate(1)?;
    let count = |text: &str| log.iter().filter(|line| line.contains(text)).count();
    assert_eq!((count("Exit {"), count("Reset")), (0, 0));
    // The first start, one after each of three partitions, and one from the stored configuration.
    assert_eq!(count(r#"Result { task: "start", interval_ms: 0, resource: "job""#), 5);
    assert!(log == under_turmoil::simulate(1)? && log != under_turmoil::simulate(2)?);
    Ok(())
}
