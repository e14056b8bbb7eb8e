//! The types and data of `harness/tests/state/fleet-0.4.0-typed`.

use harness_fleet::{Context, StateMachine};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Payment {
    Cash,
    Card { last: u16 },
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct Order {
    id: u128,
    client: IpAddr,
    payment: Payment,
    weights: HashMap<(u8, char), f32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    note: Option<String>,
    #[serde(flatten)]
    labels: HashMap<String, HashSet<i8>>,
}

pub(crate) fn order(n: u8) -> Order {
    Order {
        id: u128::MAX - u128::from(n),
        client: [10, 0, 0, n].into(),
        payment: if n < 3 { Payment::Cash } else { Payment::Card { last: n.into() } },
        weights: [((n, 'ä'), 0.1), ((0, 'b'), f32::INFINITY)].into(),
        note: (n > 5).then(|| n.to_string()),
        labels: [("a".into(), [-1, 0, 1].into()), ("b".into(), [].into())].into(),
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Shop(pub(crate) Vec<Order>);

impl StateMachine for Shop {
    type Command = Order;
    type Reply = (usize, Order);

    fn apply(&mut self, order: Order, _: &Context) -> Self::Reply {
        self.0.push(order.clone());
        (self.0.len(), order)
    }
}
