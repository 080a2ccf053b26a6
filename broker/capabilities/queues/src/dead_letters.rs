//! Lists the dead letters of a queue, and puts them back.
//!
//! The records and the [`Returned`] offsets are written in one transaction. Its id fences an earlier
//! request, so no letter is put back twice, whatever fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_admin::offsets::committed_with_metadata;
use strandline_admin_api::types::{DeadLetter, ReturnDeadLetters, ReturnedDeadLetters};
use strandline_admin_api::{Code, Page};
use strandline_client::{Client, EARLIEST, LATEST, OffsetQuery, TransactionalProducer};
use strandline_coordinator::share::DEAD_LETTER_HEADERS;
use strandline_metadata::Topic;
use strandline_protocol::record_batch::{RecordBatchBuilder, RecordView};

use crate::record::{Content, decode};
use crate::returned::Returned;
use crate::view::{QueueView, partitions_of};

const IDS_MAX: usize = 100;
const RECORDS_MAX: u16 = 1_000;
const RECORDS_DEFAULT: u16 = 100;

/// Bytes of one read, and of the letters that one request returns or puts back.
const READ_BYTES: i32 = 1 << 20;
const REQUEST_BYTES: usize = 8 << 20;

/// A batch is closed at this size, to stay below `max.message.bytes`.
const BATCH_BYTES: usize = 64 << 10;

const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(30);

/// A record of the dead-letter topic.
#[derive(Debug)]
struct Letter {
    offset: i64,
    /// The headers that the broker has added, without their prefix.
    context: BTreeMap<String, String>,
    content: Content,
}

impl Letter {
    fn of(record: &RecordView<'_>) -> Self {
        let mut content = Content::of(record);
        let added = content
            .headers
            .extract_if(.., |(name, _)| name.starts_with(DEAD_LETTER_HEADERS.as_bytes()));
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let context = added
            .map(|(name, value)| {
                (text(&name[DEAD_LETTER_HEADERS.len()..]), text(&value.unwrap_or_default()))
            })
            .collect();
        Self { offset: record.offset, context, content }
    }

    fn text(&self, name: &str) -> &str {
        self.context.get(name).map_or("", String::as_str)
    }

    fn number<T: std::str::FromStr>(&self, name: &str) -> Option<T> {
        self.text(name).parse().ok()
    }
}

/// One partition of the dead-letter topic.
#[derive(Debug)]
struct Source {
    end: i64,
    /// With the offsets that retention has deleted, and those that were found to be no letter of this queue.
    returned: Returned,
    stored: Returned,
}

/// The dead letters of one queue.
#[derive(Debug)]
pub struct DeadLetters<'a> {
    /// It has the broker's rights, within the tenant.
    client: Arc<Client>,
    queue: &'a QueueView,
    topic: &'a Topic,
    /// The timestamp of the records that are put back. Retention counts from it.
    now_ms: i64,
}

fn parse_id(id: &str) -> Result<(i32, i64)> {
    let parsed = id
        .split_once(':')
        .and_then(|(partition, offset)| partition.parse().ok().zip(offset.parse().ok()));
    parsed.with_context(|| format!("`{id}` is not the id of a dead letter, such as 0:17"))
}

impl<'a> DeadLetters<'a> {
    /// # Errors
    /// The dead-letter topic does not exist.
    pub fn open(client: Client, queue: &'a QueueView, now_ms: i64) -> Result<Self> {
        let missing = || {
            Code::Conflict.because(format!(
                "topic `{}` does not exist",
                queue.dead_letter_name().unwrap_or_default()
            ))
        };
        Ok(Self {
            client: Arc::new(client),
            queue,
            now_ms,
            topic: queue.dead_letter_topic.as_ref().ok_or_else(missing)?,
        })
    }

    async fn sources(&self) -> Result<BTreeMap<i32, Source>> {
        let (name, partitions) =
            (&*self.topic.name, Vec::from_iter(partitions_of(self.topic).map(|tp| tp.partition)));
        let committed = committed_with_metadata(&self.client, &self.queue.returns_group()).await?;
        let starts = self.client.offsets(name, &partitions, OffsetQuery::at(EARLIEST)).await?;
        let ends = self.client.offsets(name, &partitions, OffsetQuery::at(LATEST)).await?;
        let source = |(partition, end): (i32, i64)| {
            let stored = committed.get(&(name.to_owned(), partition));
            let mut stored =
                stored.map_or_default(|(offset, metadata)| Returned::decode(*offset, metadata));
            stored.add(0..starts.get(&partition).copied().unwrap_or(0));
            (partition, Source { end, returned: stored.clone(), stored })
        };
        Ok(ends.into_iter().map(source).collect())
    }

    /// Reads once from `first` on. Returns the queue's letters that were not put back, and where the next read begins.
    async fn read(
        &self,
        (partition, source): (i32, &mut Source),
        first: i64,
    ) -> Result<(Vec<Letter>, i64)> {
        let fetched = self
            .client
            .fetch(&self.topic.name, partition, first, Duration::ZERO, READ_BYTES)
            .await?;
        let (mut letters, mut end) = (Vec::new(), first);
        for batch in fetched.records.batches() {
            let batch = batch?;
            end = batch.header().end_offset().min(source.end);
            letters.extend(
                decode(batch, move |it| (first..end).contains(&it.offset).then(|| Letter::of(it)))
                    .await?,
            );
            if letters.iter().map(|it| it.content.len()).sum::<usize>()
                >= READ_BYTES.unsigned_abs() as usize
            {
                break;
            }
        }
        ensure!(
            end > first,
            Code::Unavailable.because(format!(
                "offset {first} of {}-{partition} cannot be read yet",
                self.topic.name
            ))
        );
        letters.retain(|it| {
            it.text("group") == self.queue.name && source.returned.next(it.offset) == it.offset
        });
        // A broker that fails while it writes a letter can leave two copies.
        let mut seen = BTreeSet::new();
        letters.retain(|it| {
            let place = ["topic", "partition", "offset"].map(|name| it.text(name).to_owned());
            seen.insert((place, it.content.key.clone(), it.content.value.clone()))
        });
        let mut next = first;
        for offset in letters.iter().map(|it| it.offset).chain([end]) {
            source.returned.add(next..offset);
            next = offset + 1;
        }
        Ok((letters, end))
    }

    /// The letters after the one with the id `after`.
    ///
    /// # Errors
    /// The id is invalid, or the topic cannot be read.
    pub async fn list(&self, after: Option<&str>, limit: usize) -> Result<Page<DeadLetter>> {
        let after = after.map(parse_id).transpose()?.unwrap_or((0, -1));
        let (mut items, mut bytes) = (Vec::<DeadLetter>::new(), 0);
        for (partition, mut source) in self.sources().await?.split_off(&after.0) {
            let mut next = if partition == after.0 { after.1.saturating_add(1) } else { 0 };
            while let first = source.returned.next(next)
                && first < source.end
            {
                let letters;
                (letters, next) = self.read((partition, &mut source), first).await?;
                for letter in letters {
                    if items.len() >= limit || bytes >= REQUEST_BYTES {
                        return Ok(Page { next: items.last().map(|last| last.id.clone()), items });
                    }
                    bytes += letter.content.len();
                    let (topic, reason) =
                        (letter.text("topic").to_owned(), letter.text("message").to_owned());
                    let (id, deliveries) = (
                        format!("{partition}:{}", letter.offset),
                        letter.number("delivery.count").unwrap_or(0),
                    );
                    let place = (
                        letter.number("partition").unwrap_or(-1),
                        letter.number("offset").unwrap_or(-1),
                    );
                    items.push(DeadLetter {
                        id,
                        deliveries,
                        reason,
                        record: letter.content.at(&topic, place.0, place.1),
                    });
                }
            }
        }
        Ok(Page { items, next: None })
    }

    /// # Errors
    /// The request is invalid, an id names no letter, or the transaction has failed, so that nothing was put back.
    pub async fn put_back(&self, request: &ReturnDeadLetters) -> Result<ReturnedDeadLetters> {
        let count = request.max_records.unwrap_or(RECORDS_DEFAULT);
        ensure!((1..=RECORDS_MAX).contains(&count), "max_records must be from 1 to {RECORDS_MAX}");
        ensure!(request.ids.len() <= IDS_MAX, "a request can have {IDS_MAX} ids");
        let ids = request.ids.iter().map(|id| parse_id(id)).collect::<Result<Vec<_>>>()?;
        let group = self.queue.returns_group();
        // It starts before the offsets are read, because an earlier request may have left a transaction open.
        let producer = match request.dry_run {
            true => None,
            false => Some(
                TransactionalProducer::start(Arc::clone(&self.client), &group, TRANSACTION_TIMEOUT)
                    .await?,
            ),
        };
        let mut sources = self.sources().await?;
        for (partition, offset) in &ids {
            let exists = sources.get(partition).is_some_and(|it| (0..it.end).contains(offset));
            ensure!(
                exists,
                Code::NotFound.because(format!("there is no dead letter {partition}:{offset}"))
            );
        }
        let mut chosen = Chosen { count: count.into(), ..Chosen::default() };
        for (&partition, source) in &mut sources {
            let known = request
                .ends
                .as_ref()
                .map(|ends| ends.get(partition.unsigned_abs() as usize).copied().unwrap_or(0));
            source.end = source.end.min(known.unwrap_or(i64::MAX));
            let wanted: Vec<_> = ids.iter().filter(|id| id.0 == partition).map(|id| id.1).collect();
            self.choose((partition, source), (!ids.is_empty()).then_some(&wanted), &mut chosen)
                .await?;
        }
        if let Some(producer) = producer {
            self.write(producer, &group, &chosen, &sources).await?;
        }
        let ends = sources.values().map(|source| source.end).collect();
        Ok(ReturnedDeadLetters { ends, ..chosen.outcome })
    }

    /// Takes letters of one partition, all or the `wanted` ones, and marks them as put back.
    async fn choose(
        &self,
        (partition, source): (i32, &mut Source),
        wanted: Option<&Vec<i64>>,
        chosen: &mut Chosen,
    ) -> Result<()> {
        let mut next = 0;
        loop {
            let first = match wanted {
                Some(all) => all
                    .iter()
                    .copied()
                    .filter(|at| *at >= next && source.returned.next(*at) == *at)
                    .min(),
                None => Some(source.returned.next(next)),
            };
            let Some(first) = first.filter(|first| *first < source.end) else { return Ok(()) };
            let letters;
            (letters, next) = self.read((partition, source), first).await?;
            for letter in
                letters.into_iter().filter(|it| wanted.is_none_or(|all| all.contains(&it.offset)))
            {
                let Some(place) = self.origin(&letter) else {
                    chosen.outcome.unusable += 1;
                    continue;
                };
                if chosen.outcome.returned >= chosen.count || chosen.bytes >= REQUEST_BYTES {
                    chosen.outcome.has_more = true;
                    return Ok(());
                }
                source.returned.add(letter.offset..letter.offset + 1);
                (chosen.outcome.returned, chosen.bytes) =
                    (chosen.outcome.returned + 1, chosen.bytes + letter.content.len());
                chosen.records.entry(place).or_default().push(letter.content);
            }
        }
    }

    /// Anybody who may write to the topic can make headers, so only partitions of the queue count.
    fn origin(&self, letter: &Letter) -> Option<(String, i32)> {
        let Content { key, value, headers, .. } = &letter.content;
        let (name, partition) = (letter.text("topic"), letter.number("partition")?);
        let topic = self.queue.topics.iter().find(|topic| *topic.name == *name)?;
        let has_content = key.is_some() || value.is_some() || !headers.is_empty();
        (has_content && topic.partition(partition).is_some()).then(|| (name.to_owned(), partition))
    }

    async fn write(
        &self,
        mut producer: TransactionalProducer,
        group: &str,
        chosen: &Chosen,
        sources: &BTreeMap<i32, Source>,
    ) -> Result<()> {
        let scattered = || {
            Code::Conflict.because("too many dead letters were put back out of order; put back the older ones, or delete them with `strandline topic empty`")
        };
        let changed = sources.iter().filter(|(_, source)| source.returned != source.stored);
        let marks = changed.map(|(partition, it)| {
            Ok((*partition, it.returned.below, it.returned.encode().ok_or_else(scattered)?))
        });
        let marks = marks.collect::<Result<Vec<_>>>()?;
        if marks.is_empty() {
            return Ok(());
        }
        for ((topic, partition), records) in &chosen.records {
            let mut records = records.iter().peekable();
            while records.peek().is_some() {
                let mut batch = RecordBatchBuilder::default();
                while let Some(record) =
                    records.next_if(|it| batch.is_empty() || batch.len() + it.len() < BATCH_BYTES)
                {
                    let headers: Vec<_> = record
                        .headers
                        .iter()
                        .map(|(name, value)| (&name[..], value.as_deref()))
                        .collect();
                    batch.append(
                        self.now_ms,
                        record.key.as_deref(),
                        record.value.as_deref(),
                        &headers,
                    )?;
                }
                producer.send(topic, *partition, batch.build()?.into()).await?;
            }
        }
        for (partition, below, metadata) in marks {
            producer
                .add_offsets(
                    group,
                    &[((self.topic.name.to_string(), partition), below)].into(),
                    &metadata,
                )
                .await?;
        }
        Ok(producer.end().await?)
    }
}

/// The records that one request puts back.
#[derive(Debug, Default)]
struct Chosen {
    /// The most.
    count: u64,
    records: BTreeMap<(String, i32), Vec<Content>>,
    bytes: usize,
    outcome: ReturnedDeadLetters,
}
