//! Offers batches to a [`Packer`] as a leader does, and measures the objects that would result.

use std::collections::BTreeMap;

use bytes::Bytes;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use strandline_metadata::{Topology, level};
use strandline_protocol::codec::Records;
use strandline_protocol::compression::{Codec, compress};
use strandline_protocol::record_batch::{RecordBatchBuilder, original_bytes};
use strandline_settings::{Profile, Settings};
use strandline_tiering::BLOCK_BYTES;

use crate::packer::{Packer, Verdict, is_enabled};

/// Makes the value of one record.
type Shape = fn(&mut SmallRng) -> String;

fn batch(codec: Codec, value: &[u8]) -> Bytes {
    let mut builder = RecordBatchBuilder::new(codec);
    builder.append(0, None, Some(value), &[]).unwrap();
    builder.build().unwrap()
}

fn noise() -> Vec<u8> {
    let mut value = vec![0; 8 << 10];
    SmallRng::seed_from_u64(1).fill(&mut value[..]);
    value
}

/// How many of `batches` are tried, and how many are packed.
fn offer<'a>(packer: &Packer, batches: impl Iterator<Item = &'a Bytes>) -> (usize, usize) {
    let tried = batches.filter(|it| Packer::accepts(it) && packer.tries());
    let results: Vec<_> = tried.map(|it| packer.pack(it)).collect();
    (results.len(), results.iter().flatten().count())
}

#[test]
fn small_and_compressed_batches_are_not_tried() {
    let batches = [batch(Codec::None, &[0; 2 << 10]), batch(Codec::Lz4, &noise())];
    assert_eq!(offer(&Packer::default(), batches.iter()), (0, 0));
}

#[test]
fn noise_is_rarely_tried_and_text_after_it_is_soon_packed_again() {
    let (packer, noise) = (Packer::default(), batch(Codec::None, &noise()));
    let (tried, packed) = offer(&packer, std::iter::repeat_n(&noise, 1_000));
    assert!(tried <= 25 && packed == 0, "{tried} tried, {packed} packed");
    let text = batch(Codec::None, &[b'a'; 4 << 10]);
    let (_, packed) = offer(&packer, std::iter::repeat_n(&text, 100));
    assert!(packed >= 100 - 63);
}

#[test]
fn a_single_batch_of_noise_causes_no_pause() {
    let batches = [batch(Codec::None, &noise()), batch(Codec::None, &[b'a'; 4 << 10])];
    assert_eq!(offer(&Packer::default(), batches.iter().cycle().take(20)), (20, 10));
}

fn click(random: &mut SmallRng) -> String {
    let kind = ["view", "click", "buy"][random.random_range(0..3)];
    let [user, item, cents] = [5_000, 900, 10_000].map(|end| random.random_range(0..end));
    format!(
        r#"{{"user":"user-{user}","kind":"{kind}","url":"https://shop.example/items/{item}","agent":"Browser/5.0 (X11; Linux x86_64)","cents":{cents}}}"#
    )
}

/// A row with its schema, as the JSON converter of Kafka Connect writes it.
fn row_with_schema(random: &mut SmallRng, columns: usize) -> String {
    let mut names = SmallRng::seed_from_u64(7);
    let field = |_| format!(r#"{{"type":"int64","field":"{:x}"}}"#, names.random::<u32>());
    let fields = (0..columns).map(field).collect::<Vec<_>>().join(",");
    format!(r#"{{"schema":{{"fields":[{fields}]}},"payload":{}}}"#, click(random))
}

/// Records of a shape, up to `bytes` but at least one.
fn batch_of(shape: Shape, bytes: usize, random: &mut SmallRng) -> Bytes {
    let mut builder = RecordBatchBuilder::default();
    loop {
        let value = shape(random);
        if builder.records_count() > 0 && builder.len() + value.len() > bytes {
            return builder.build().unwrap();
        }
        builder.append(0, None, Some(value.as_bytes()), &[]).unwrap();
    }
}

/// The log of a leader, with one offset for each batch. The last `in_flight` cannot be read yet.
fn write(originals: &[Bytes], in_flight: usize) -> Vec<Bytes> {
    let (packer, mut log) = (Packer::default(), Vec::<Bytes>::new());
    for batch in originals {
        let ends = [log.len(), log.len().saturating_sub(in_flight)].map(|end| end as i64);
        let packs = match packer.verdict(batch.len(), ends[0], ends[1]) {
            Verdict::Known(packs) => packs,
            Verdict::Sample(offsets) => {
                let mut room = BLOCK_BYTES as i64;
                let earlier = log[offsets.start as usize..offsets.end as usize].iter();
                let earlier = earlier.take_while(|batch| {
                    room -= original_bytes(batch) as i64;
                    room >= 0
                });
                packer.judge(&Records::from(earlier.cloned().collect::<Vec<_>>()), batch)
            }
        };
        log.push(packs.then(|| packer.pack(batch)).flatten().unwrap_or_else(|| batch.clone()));
    }
    log
}

fn object_bytes(log: &[Bytes]) -> f64 {
    let stored = |block: &[u8]| compress(Codec::Zstd, block).unwrap().len().min(block.len());
    log.concat().chunks(BLOCK_BYTES).map(stored).sum::<usize>() as f64
}

fn batches(shape: Shape, bytes: usize, total: usize) -> Vec<Bytes> {
    let mut random = SmallRng::seed_from_u64(bytes as u64);
    (0..total / bytes).map(|_| batch_of(shape, bytes, &mut random)).collect()
}

fn packed_share(log: &[Bytes]) -> f64 {
    log.iter().filter(|batch| original_bytes(batch) > batch.len()).count() as f64 / log.len() as f64
}

#[test]
fn packing_enlarges_no_object_by_more_than_a_quarter() {
    let shapes: [Shape; 3] = [click, |it| row_with_schema(it, 70), |it| row_with_schema(it, 200)];
    for (number, shape) in shapes.into_iter().enumerate() {
        for (bytes, in_flight) in [(6_000, 0), (6_000, 40), (16 << 10, 4), (64 << 10, 0)] {
            let originals = batches(shape, bytes, 3 << 20);
            let growth = object_bytes(&write(&originals, in_flight)) / object_bytes(&originals);
            assert!(growth <= 1.25, "shape {number} in batches of {bytes}: {growth}");
        }
    }
}

#[test]
fn ordinary_json_in_batches_of_16_kib_stays_packed() {
    let share = packed_share(&write(&batches(click, 16 << 10, 4 << 20), 4));
    assert!(share > 0.95, "{share}");
}

#[test]
fn a_partition_follows_the_shape_of_its_records() {
    let rows = batches(|it| row_with_schema(it, 70), 16 << 10, 1 << 20);
    let clicks = batches(click, 16 << 10, 3 << 20);
    let log = write(&[&rows[..], &clicks].concat(), 0);
    assert!(packed_share(&log[..rows.len()]) < 0.05);
    assert_eq!(packed_share(&log[log.len() - 20..]), 1.0);
}

#[test]
fn further_topics_are_packed_only_from_level_9_and_tenants_of_older_clusters_opt_in() {
    let configs = |text: &str| -> BTreeMap<String, String> {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    };
    for (tenant, of_topic, of_cluster, first_level) in [
        ("", "", "", Some(8)),
        ("", "retention.bytes=1000", "", Some(9)),
        ("", "cleanup.policy=compact", "", Some(9)),
        ("", "packing.enable=false", "", None),
        ("acme", "", "", None),
        ("acme", "cleanup.policy=compact", "", None),
        ("acme", "", "tenant.packing.enable=true", Some(9)),
        ("acme", "packing.enable=false", "tenant.packing.enable=true", None),
    ] {
        let settings =
            Settings::defaults(Profile::Dev).assuming(&configs(of_cluster), &configs(""));
        let (config, mut topology) = (settings.topic(&configs(of_topic)), Topology::default());
        let found = (level::MIN..=level::MAX).find(|level| {
            topology.level = *level;
            is_enabled(&config, tenant, &topology)
        });
        assert_eq!(found, first_level, "{tenant} {of_topic} {of_cluster}");
    }
}
