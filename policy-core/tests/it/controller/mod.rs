//! Controllers and attribute managers of small clusters over one ordered channel.

mod basics;
mod fixture;
mod history;
mod limits;
mod local_execution;
mod notifications;
mod passes;
mod remote;
mod role;
mod routing;
mod transitions;
