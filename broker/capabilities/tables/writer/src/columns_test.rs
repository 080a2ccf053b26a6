//! Binds sequences of schemas, and checks the columns that result.

use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::layout::{COMMON_COLUMNS, Layout};

fn empty() -> Columns {
    let schema = Layout::Decoded.schema(false);
    Columns::new(&schema, schema.highest_field_id(), BTreeMap::new())
}

/// The names of the columns that the members go to.
fn bind(columns: &mut Columns, schema_id: i32, members: &[Member]) -> Vec<String> {
    let Ok(Binding::Struct(bound)) = columns.bind(members, Origin { schema_id, is_key: false })
    else {
        panic!("the members have no binding");
    };
    let place = |index| bound.iter().position(|slot| slot.as_ref().is_some_and(|of| of.0 == index));
    (0..members.len()).map(|index| columns.fields[place(index).unwrap()].name.clone()).collect()
}

fn described(columns: &Columns) -> Vec<String> {
    columns.fields[COMMON_COLUMNS..]
        .iter()
        .map(|of| format!("{} {}", of.name, of.field_type))
        .collect()
}

fn numbered(name: &str, number: u32) -> Member {
    of_message("M", name, number)
}

fn of_message(message: &str, name: &str, number: u32) -> Member {
    Member {
        owner: Some(message.to_owned()),
        number: Some(number),
        ..Member::new(name, Shape::Text)
    }
}

#[test]
fn a_rename_in_one_type_never_names_the_values_of_another() {
    let [old, renamed] = ["cents", "paid_in"].map(|name| of_message("Deposit", name, 1));
    let steps = [(old, 1), (renamed, 2), (of_message("Withdrawal", "cents", 1), 2)];
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let mut columns = empty();
        let mut step =
            |at: usize| bind(&mut columns, steps[at].1, std::slice::from_ref(&steps[at].0));
        order.into_iter().for_each(|at| _ = step(at));
        assert_eq!(step(2), ["cents"], "{order:?}");
        assert_eq!(step(0), step(1), "{order:?}");
    }
}

#[test]
fn values_that_look_alike_get_columns_of_their_own() {
    let unit = |unit: &str| Member { unit: Some(unit.to_owned()), ..Member::new("a", Shape::Long) };
    let branch =
        |name: &str| Member { branch: vec![name.to_owned()], ..Member::new("a", Shape::Int) };
    let list = |item| Member::new("a", Shape::List(Box::new(item)));
    for pair in [
        [Shape::Text, Shape::Json].map(|shape| Member::new("a", shape)),
        [Shape::DecimalText, Shape::Text].map(|shape| Member::new("a", shape)),
        [Shape::Text, Shape::Json].map(list),
        ["millis", "micros"].map(unit),
        ["orders.a", "refunds.a"].map(branch),
    ] {
        let mut columns = empty();
        let names = [0, 1, 0, 1].map(|at| bind(&mut columns, 1, &pair[at..=at]).remove(0));
        assert_eq!(names, ["a", "a_2", "a", "a_2"], "{pair:?}");
    }
}

#[test]
fn types_are_widened_or_get_a_new_column() {
    let mut columns = empty();
    bind(&mut columns, 1, &[Member::new("a", Shape::Int), Member::new("b", Shape::Long)]);
    bind(&mut columns, 2, &[Member::new("a", Shape::Long), Member::new("b", Shape::Double)]);
    assert_eq!(
        bind(&mut columns, 1, &[Member::new("a", Shape::Int), Member::new("b", Shape::Long)]),
        ["a", "b"]
    );
    assert_eq!(described(&columns), ["a long", "b long", "b_2 double"]);
    assert!(columns.notes[0].contains("new column b_2"), "{:?}", columns.notes);
}

#[test]
fn a_rename_keeps_the_column_in_either_order() {
    let old = [Member::new("a", Shape::Text)];
    let new = [Member { aliases: vec!["a".to_owned()], ..Member::new("b", Shape::Text) }];
    for versions in [[(1, &old), (2, &new)], [(2, &new), (1, &old)]] {
        let mut columns = empty();
        versions.iter().for_each(|(id, members)| _ = bind(&mut columns, *id, *members));
        assert_eq!(described(&columns), ["b string"]);
        // The former name is given to another field.
        assert_eq!(bind(&mut columns, 3, &[new[0].clone(), old[0].clone()]), ["b", "a"]);
        assert_eq!(bind(&mut columns, 1, &old), ["b"]);
    }
}

#[test]
fn protobuf_fields_are_known_by_their_numbers() {
    let mut columns = empty();
    bind(&mut columns, 1, &[numbered("a", 1), numbered("b", 2)]);
    assert_eq!(bind(&mut columns, 2, &[numbered("c", 1), numbered("b", 3)]), ["c", "b_2"]);
    assert_eq!(bind(&mut columns, 1, &[numbered("a", 1), numbered("b", 2)]), ["c", "b"]);
    let other = Member { owner: Some("N".to_owned()), ..numbered("d", 1) };
    assert_eq!(bind(&mut columns, 3, &[other]), ["d"]);
}

#[test]
fn names_are_ones_that_sql_can_tell_apart() {
    let members = ["id", "ID", "a.b", "kafka_offset", "_file", "", "select"]
        .map(|name| Member::new(name, Shape::Long));
    assert_eq!(
        bind(&mut empty(), 1, &members),
        ["id", "ID_2", "a_b", "kafka_offset_2", "field_file", "field", "select"]
    );
}

fn random_members(rng: &mut SmallRng, depth: usize) -> Vec<Member> {
    let (mut names, mut numbers) = (["a", "A", "b", "c", "a_2"], [1, 2, 3, 4, 5]);
    names.shuffle(rng);
    numbers.shuffle(rng);
    let (count, is_protobuf) = (rng.random_range(1..4), rng.random_bool(0.3));
    let member = |at: usize| Member {
        is_implicit: false,
        name: names[at].to_owned(),
        aliases: names
            .choose(rng)
            .filter(|_| !is_protobuf)
            .map(ToString::to_string)
            .into_iter()
            .collect(),
        owner: is_protobuf.then(|| "M".to_owned()),
        number: is_protobuf.then_some(numbers[at]),
        branch: Vec::new(),
        unit: None,
        shape: match rng.random_range(0..if depth < 2 { 6 } else { 3 }) {
            0 => Shape::Int,
            1 => Shape::Long,
            2 => Shape::Text,
            3 => Shape::Map(Box::new(Shape::Float)),
            4 => Shape::List(Box::new(Shape::Struct(random_members(rng, depth + 1)))),
            _ => Shape::Struct(random_members(rng, depth + 1)),
        },
    };
    (0..count).map(member).collect()
}

/// Otherwise the writer would commit new schemas forever, and no rows.
#[test]
fn any_schemas_come_to_rest() {
    for seed in 0..500 {
        let (rng, mut columns) = (&mut SmallRng::seed_from_u64(seed), empty());
        let mut schemas: Vec<_> = (1..=5).map(|id| (id, random_members(rng, 0))).collect();
        let is_at_rest = (0..10).any(|_| {
            let before = columns.clone();
            schemas.shuffle(rng);
            let mut has_changed = false;
            for (id, members) in &schemas {
                bind(&mut columns, *id, members);
                has_changed |= columns != before;
                Schema::builder().with_fields(columns.fields.clone()).build().unwrap();
            }
            !has_changed
        });
        assert!(is_at_rest, "seed {seed}");
    }
}
