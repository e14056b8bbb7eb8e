//! Transactions on typed maps.

use super::*;

#[test]
fn a_transaction_over_two_maps_is_atomic_and_its_entry_expires() {
    alone(|fleet| async move {
        let (open, paid) = (fleet.map("open").typed::<u32>(), fleet.map("paid").typed::<String>());
        let (old, new) = (open.put("a", &1).await.unwrap(), open.put("a", &2).await.unwrap());
        let pay = |version| {
            let close = open.transaction().if_version("a", version).delete("a");
            close.on(&paid).if_absent("b").put_for("b", &"yes".into(), SECONDS(2)).commit()
        };
        assert_eq!(pay(old).await, Err(Refusal::Changed { key: "a".into() }.into()));
        assert_eq!((open.entries("").await.unwrap().len(), paid.entries("").await.unwrap().len()), (1, 0));
        let version = pay(new).await.unwrap();
        pause(1500).await;
        assert_eq!((open.get("a").await, paid.get("b").await.unwrap().unwrap().version), (Ok(None), version));
        pause(1000).await;
        assert_eq!(paid.get("b").await, Ok(None));
    });
}

#[test]
fn a_fenced_write_of_an_earlier_holder_is_refused() {
    alone(|fleet| async move {
        let (map, first) = (fleet.map("reports").typed::<u32>(), fleet.lock("report").await.unwrap());
        let late = map.transaction().fenced(&first).put("a", &1);
        drop(first);
        let second = fleet.lock("report").await.unwrap();
        map.transaction().fenced(&second).put("a", &2).commit().await.unwrap();
        assert_eq!(late.commit().await, Err(Refusal::Superseded { name: "report".into() }.into()));
        assert_eq!(map.get("a").await.unwrap().unwrap().value, 2);
    });
}
