//! `tier.storage.class` and `tier.price.classes`: lists of `CLASS:VALUE`.

use std::collections::BTreeMap;

use crate::own_settings::{TIER_PRICE_CLASSES, TIER_STORAGE_CLASS};
use crate::{Settings, Validator, Value, parse_milliseconds};

const DAY_MS: i64 = 86_400_000;

pub(crate) const CLASS_AGES: Validator = Validator::Rule("CLASS:AGE,...", |value| match value {
    Value::List(items) => ages(items).map(drop),
    _ => Ok(()),
});

pub(crate) const CLASS_PRICES: Validator =
    Validator::Rule("CLASS:PRICE,...", |value| match value {
        Value::List(items) => prices(items).map(drop),
        _ => Ok(()),
    });

impl Settings {
    /// The storage classes by the age, in days, from which objects have them.
    #[must_use]
    pub fn storage_classes(&self) -> BTreeMap<i32, String> {
        ages(&self.get(&TIER_STORAGE_CLASS)).unwrap_or_default()
    }

    /// The price of a gigabyte for a month, by storage class.
    #[must_use]
    pub fn class_prices(&self) -> BTreeMap<String, f64> {
        prices(&self.get(&TIER_PRICE_CLASSES)).unwrap_or_default()
    }
}

fn ages(items: &[String]) -> Result<BTreeMap<i32, String>, String> {
    let mut classes = BTreeMap::new();
    for item in items {
        let days = |age| {
            let ms = parse_milliseconds(age).ok().filter(|ms| *ms >= 0 && ms % DAY_MS == 0)?;
            i32::try_from(ms / DAY_MS).ok()
        };
        let (class, days) = split(item, days).ok_or_else(|| {
            format!("`{item}` is not a class and whole days, such as GLACIER_IR:90d")
        })?;
        if matches!(&*class, "GLACIER" | "DEEP_ARCHIVE") {
            return Err(format!("consumers cannot read objects in {class}: use GLACIER_IR"));
        }
        if classes.values().any(|other| *other == class) || classes.insert(days, class).is_some() {
            return Err(format!("`{item}` repeats a class or an age"));
        }
    }
    Ok(classes)
}

fn prices(items: &[String]) -> Result<BTreeMap<String, f64>, String> {
    let price =
        |text: &str| text.parse().ok().filter(|price: &f64| price.is_finite() && *price >= 0.0);
    let invalid = |item| format!("`{item}` is not a class and a price, such as GLACIER_IR:0.004");
    items.iter().map(|item| split(item, price).ok_or_else(|| invalid(item))).collect()
}

fn split<'a, T>(item: &'a str, parse: impl Fn(&'a str) -> Option<T>) -> Option<(String, T)> {
    let (class, value) = item.split_once(':')?;
    let class = class.trim().to_ascii_uppercase();
    let is_name = class.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
    (is_name && !class.is_empty()).then_some((class, parse(value.trim())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_readable_and_have_distinct_ages_in_days() {
        let parsed = |text: &str| ages(&text.split(',').map(str::to_owned).collect::<Vec<_>>());
        let expected = [(30, "STANDARD_IA".to_owned()), (90, "GLACIER_IR".to_owned())];
        assert_eq!(parsed("glacier_ir: 90d,STANDARD_IA:720h"), Ok(expected.into()));
        for wrong in [
            "COOL",
            "COOL:30",
            "COOL:1h",
            "COOL:-1d",
            ":1d",
            "glacier:9d",
            "A:1d,B:1d",
            "A:1d,A:2d",
        ] {
            assert!(parsed(wrong).is_err(), "{wrong}");
        }
    }
}
