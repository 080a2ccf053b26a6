//! What happens in the shop of `Shop.java`, as lines of records.

use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use anyhow::Result;
use rand::RngExt;
use rand::rngs::SmallRng;

use crate::suite::Run;

/// Its topics.
pub(super) const INPUTS: [&str; 5] = ["customers", "products", "orders", "payments", "baskets"];

const CUSTOMERS: u32 = 20;
const PRODUCTS: u32 = 10;
const BASKETS: u32 = 30;

/// How late a record may be, in milliseconds.
const DISORDER: u128 = 3_000;

/// The input in two files, and in one.
pub(super) struct Input {
    pub(super) first: PathBuf,
    pub(super) second: PathBuf,
    pub(super) all: PathBuf,
}

struct Lines {
    text: Vec<String>,
    now: u128,
    /// Makes every price and basket another one, so that a result shows that all before it were processed.
    changes: u32,
}

impl Input {
    /// Writes the files.
    pub(super) fn write(run: &Run) -> Result<Self> {
        let in_dir = |name: &str| run.dir().join(name);
        let files = Self {
            first: in_dir("first.tsv"),
            second: in_dir("second.tsv"),
            all: in_dir("all.tsv"),
        };
        // Old enough to end before now, young enough for retention to keep it.
        let created = std::fs::metadata(run.dir())?.modified()?.duration_since(UNIX_EPOCH)?;
        let now = created.as_millis() - 60 * 60 * 1000;
        let mut lines = Lines { text: Vec::new(), now, changes: 0 };
        let mut random = run.rng(1);
        // Complete before the first order, for the join of a stream with a table depends on that.
        for customer in 0..CUSTOMERS {
            let region = random.random_range(0..4);
            lines.add(&format!("customers\tc{customer}"), &format!("r{region}"));
        }
        lines.now += DISORDER;
        let orders = run.amount(600, 10_000);
        for order in 0..orders / 2 {
            lines.order(order, &mut random);
        }
        let middle = lines.text.len();
        for order in orders / 2..orders {
            lines.order(order, &mut random);
        }
        for basket in 0..BASKETS {
            lines.basket(basket, &mut random);
        }
        for product in 0..PRODUCTS {
            lines.price(product);
        }
        std::fs::write(&files.first, lines.text[..middle].join("\n"))?;
        std::fs::write(&files.second, lines.text[middle..].join("\n"))?;
        std::fs::write(&files.all, lines.text.join("\n"))?;
        Ok(files)
    }
}

impl Lines {
    fn add(&mut self, topic_and_key: &str, value: &str) {
        self.text.push(format!("{topic_and_key}\t{value}\t{}", self.now));
    }

    /// An order; often a payment, a change of a basket or of a price with it.
    fn order(&mut self, order: u32, random: &mut SmallRng) {
        self.now += random.random_range(1..100);
        let in_order = self.now;
        self.now += random.random_range(0..DISORDER);
        // Some customers are in no region.
        let customer = random.random_range(0..CUSTOMERS + 2);
        let (product, quantity) = (random.random_range(0..PRODUCTS), random.random_range(1..9));
        self.add(&format!("orders\tc{customer}"), &format!("o{order} p{product} {quantity}"));
        if random.random_ratio(1, 3) {
            self.add(&format!("payments\tc{customer}"), &format!("o{order} {quantity}"));
        }
        self.now = in_order;
        let basket = random.random_range(0..BASKETS);
        match random.random_range(0..10) {
            0..3 => self.basket(basket, random),
            3 => self.add(&format!("baskets\tb{basket}"), "-"),
            4 => self.price(product),
            5 => self.add(&format!("products\tp{product}"), "-"),
            _ => {}
        }
    }

    fn basket(&mut self, basket: u32, random: &mut SmallRng) {
        self.changes += 1;
        let value = format!("p{} {}", random.random_range(0..PRODUCTS), self.changes);
        self.add(&format!("baskets\tb{basket}"), &value);
    }

    fn price(&mut self, product: u32) {
        self.changes += 1;
        let price = self.changes.to_string();
        self.add(&format!("products\tp{product}"), &price);
    }
}
