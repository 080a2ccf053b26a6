//! Decides when a topic becomes writable. Performs no I/O.

use std::time::Duration;

use strandline_metadata::{CutoverRequest, LinkNoteKind, LinkPhase, LinkState};

use crate::ends::{self, Bounds};
use crate::states::add_note;
use crate::verify::{Difference, DifferenceKind};

/// The source must have received no records for this long.
pub(crate) const QUIET_PERIOD: Duration = Duration::from_secs(1);

/// What both clusters show of a topic. Offsets are `None` if a partition has no leader.
#[derive(Debug, Clone, Copy)]
pub(super) struct Observation<'a> {
    pub(super) is_in_source: bool,
    pub(super) source_ends: Option<&'a [i64]>,
    pub(super) copy: Option<&'a Bounds>,
}

/// What an observation leads to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// The quiet period is not over.
    Pause,
    /// The copy is complete: verify it, and [`conclude`].
    Verify,
    Decided(Verdict),
}

/// The outcome of one attempt to open a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    Wait(String),
    Refuse(Vec<String>),
    /// Open it at these end offsets.
    Open(Vec<i64>),
}

const NOT_IN_SOURCE: &str = "the source does not show the topic: check the link's --from and \
                             --prefix, and its Describe permission. Use `link promote` only if the \
                             topic is lost there";

const WRITTEN: &str = "is still being written to in the source: stop or move its producers";

/// What the driver remembers of one topic between observations.
#[derive(Debug, Default)]
pub(super) struct Cutover {
    /// The end offsets that the copy has to reach, and since when the source has had them.
    target: Option<(Vec<i64>, Duration)>,
    has_moved: bool,
}

impl Cutover {
    /// `now` is the time of the observation on a monotonic clock.
    pub(super) fn step(&mut self, state: &LinkState, seen: Observation<'_>, now: Duration) -> Step {
        let wait = |reason: &str| Step::Decided(Verdict::Wait(reason.to_owned()));
        let refuse = |reason: &str| Step::Decided(Verdict::Refuse(vec![reason.to_owned()]));
        let blocked = |kind: LinkNoteKind| kind.is_blocking() && kind != LinkNoteKind::Stalled;
        if state.notes.iter().any(|note| blocked(note.kind)) {
            return refuse("the copy is blocked");
        }
        if !seen.is_in_source {
            return refuse(NOT_IN_SOURCE);
        }
        let Some(source) = seen.source_ends else {
            return wait("has a partition without a leader in the source");
        };
        let is_import = state.request.as_ref().is_some_and(|request| request.is_import);
        let (target, since) = self.target.get_or_insert_with(|| (source.to_vec(), now));
        if !is_import && target != source {
            (*target, *since, self.has_moved) = (source.to_vec(), now, true);
        }
        let is_quiet = is_import || now >= *since + QUIET_PERIOD;
        let Some(copy) = seen.copy else {
            return wait("has a partition without a leader here");
        };
        let is_behind = |offsets: &[i64]| ends::lags(target, offsets).any(|lag| lag > 0);
        if !is_quiet {
            if self.has_moved { wait(WRITTEN) } else { Step::Pause }
        } else if target.len() > copy.end.len() {
            wait("does not have the new partitions of the source yet")
        } else if ends::lags(&copy.end, source).any(|excess| excess > 0) {
            refuse("has more records than the source, which has lost records: use `link promote`")
        } else if is_behind(&copy.end) {
            wait("is behind the source")
        } else if is_behind(&copy.stable) {
            // Opening would abort a transaction here that the source may still commit.
            wait("has an open transaction in the source")
        } else {
            Step::Verify
        }
    }
}

/// Decides on a copy that was verified up to `ends`. `source_ends` were read afterwards.
pub(super) fn conclude(
    request: &CutoverRequest,
    differences: &[&Difference],
    ends: &[i64],
    source_ends: Option<&[i64]>,
) -> Verdict {
    let text = |difference: &&Difference| {
        let partition = difference.partition.map(|at| format!("partition {at}: "));
        let Difference { detail, kind, .. } = difference;
        format!("{}{detail} [{}]", partition.unwrap_or_default(), kind.word())
    };
    let is_unchanged = source_ends.is_some_and(|source| ends.starts_with(source));
    if !request.is_import && !is_unchanged {
        return Verdict::Wait(WRITTEN.to_owned());
    }
    let (unchecked, mut found): (Vec<&Difference>, Vec<&Difference>) =
        differences.iter().partition(|difference| difference.kind == DifferenceKind::Unchecked);
    found.retain(|difference| !difference.kind.is_among(&request.accepted));
    match (found.is_empty(), unchecked.first()) {
        (false, _) => Verdict::Refuse(found.iter().map(text).collect()),
        (true, Some(unchecked)) => Verdict::Wait(text(unchecked)),
        (true, None) => Verdict::Open(ends.to_vec()),
    }
}

/// Starts the cutover of a topic, or changes its options.
pub(crate) fn begin(state: &mut LinkState, request: &CutoverRequest) {
    if state.phase != LinkPhase::Open {
        (state.phase, state.request) = (LinkPhase::CuttingOver, Some(request.clone()));
        state.notes.retain(|note| note.kind != LinkNoteKind::Refused);
    }
}

/// Applies a verdict, unless the cutover was cancelled meanwhile.
pub(crate) fn apply(state: &mut LinkState, verdict: &Verdict) {
    if state.phase != LinkPhase::CuttingOver {
        return;
    }
    state.notes.retain(|note| note.kind != LinkNoteKind::Waiting);
    match verdict {
        Verdict::Wait(reason) => return add_note(state, LinkNoteKind::Waiting, None, reason),
        Verdict::Open(ends) => open(state, ends),
        Verdict::Refuse(reasons) => {
            state.phase = LinkPhase::Copying;
            reasons.iter().for_each(|reason| add_note(state, LinkNoteKind::Refused, None, reason));
        }
    }
    state.request.take_if(|request| !request.is_import);
}

/// Ends the cutover or import of a topic without opening it.
pub(crate) fn cancel(state: &mut LinkState) {
    apply(state, &Verdict::Refuse(Vec::new()));
}

/// Makes a topic writable, whatever its copy lacks.
pub(crate) fn open(state: &mut LinkState, ends: &[i64]) {
    if state.phase != LinkPhase::Open {
        (state.phase, state.ends) = (LinkPhase::Open, ends.to_vec());
        state.notes.retain(|note| note.kind == LinkNoteKind::Skipped);
        state.source_configs.clear();
        state.request.take_if(|request| !request.is_import);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begun(is_import: bool) -> LinkState {
        let mut state = LinkState::default();
        begin(&mut state, &CutoverRequest { is_import, ..CutoverRequest::default() });
        state
    }

    /// Each observation has a time in milliseconds, the source's end, and the stable offset and the
    /// end of the copy. Returns the last step.
    fn observe(state: &LinkState, observations: &[(u64, i64, i64, i64)]) -> String {
        let (mut cutover, mut last) = (Cutover::default(), Step::Pause);
        for &(ms, source, stable, end) in observations {
            let copy = Bounds { start: vec![0], stable: vec![stable], end: vec![end] };
            let seen =
                Observation { is_in_source: true, source_ends: Some(&[source]), copy: Some(&copy) };
            last = cutover.step(state, seen, Duration::from_millis(ms));
        }
        format!("{last:?}")
    }

    #[test]
    fn a_cutover_verifies_only_a_complete_copy_of_a_quiet_source() {
        let state = begun(false);
        let after = |second| observe(&state, &[(0, 5, 5, 5), second]);
        assert_eq!(after((999, 5, 5, 5)), "Pause");
        assert_eq!(after((1_000, 5, 5, 5)), "Verify");
        assert!(after((1_000, 6, 6, 6)).contains("still being written"));
        assert!(after((1_000, 5, 3, 3)).contains("behind"));
        assert!(after((1_000, 5, 4, 5)).contains("open transaction"));
        assert!(after((1_000, 5, 6, 6)).contains("Refuse"));
        assert_eq!(observe(&state, &[(60_000, 5, 5, 5)]), "Pause", "after a failover");
    }

    #[test]
    fn an_import_waits_only_for_what_the_source_had_at_first() {
        let state = begun(true);
        assert_eq!(observe(&state, &[(0, 5, 5, 5)]), "Verify");
        assert!(observe(&state, &[(0, 5, 0, 0), (1, 9, 4, 4)]).contains("behind"));
        assert_eq!(observe(&state, &[(0, 5, 0, 0), (1, 9, 6, 7)]), "Verify");
    }

    #[test]
    fn a_lasting_block_refuses_and_a_passing_one_waits() {
        let blocked = |kind| {
            let mut state = begun(true);
            add_note(&mut state, kind, Some(0), "");
            observe(&state, &[(0, 5, 0, 0)])
        };
        assert!(blocked(LinkNoteKind::BatchTooLarge).contains("Refuse"));
        assert!(blocked(LinkNoteKind::Stalled).contains("Wait"));
    }

    #[test]
    fn only_accepted_differences_let_a_topic_open() {
        let accepted = vec!["configs".to_owned(), "unchecked".to_owned()];
        let request = CutoverRequest { accepted, ..CutoverRequest::default() };
        let verdict = |kind, source| {
            conclude(&request, &[&Difference::new(kind, "t", "")], &[5], Some(&[source]))
        };
        assert_eq!(verdict(DifferenceKind::Configs, 5), Verdict::Open(vec![5]));
        assert!(matches!(verdict(DifferenceKind::Configs, 6), Verdict::Wait(_)));
        assert!(matches!(verdict(DifferenceKind::Groups, 5), Verdict::Refuse(_)));
        assert!(matches!(verdict(DifferenceKind::Unchecked, 5), Verdict::Wait(_)));
    }

    #[test]
    fn a_cancelled_cutover_never_opens_and_an_open_topic_stays_open() {
        let mut state = begun(false);
        cancel(&mut state);
        apply(&mut state, &Verdict::Open(vec![5]));
        assert_eq!(state, LinkState::default());
        open(&mut state, &[5]);
        begin(&mut state, &CutoverRequest::default());
        assert_eq!((state.phase, state.request), (LinkPhase::Open, None));
    }
}
