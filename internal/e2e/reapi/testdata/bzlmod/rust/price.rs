pub fn of(items: usize) -> usize {
    7 * items
}

#[test]
fn six_items_cost_42() {
    assert_eq!(of(6), 42);
}
