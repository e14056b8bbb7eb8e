//! Services of the operating system.

pub mod locked;
pub mod threads;

cfg_select! {
    feature = "node" => {
        pub mod calendar;
        pub(crate) mod files;
        pub mod names;
        pub mod notify;
        pub mod priority;
        pub mod users;
        pub mod watchdog;
    }
    _ => {}
}
