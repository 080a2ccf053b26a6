//! Log output: text on a terminal, JSON by option. The newest warnings are kept for `strandline status`.

use std::collections::VecDeque;
use std::fmt::{self, Write as _};
use std::io::IsTerminal as _;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_admin::terminal::escaped;
use strandline_settings::Settings;
use strandline_settings::own_settings::{DIAGNOSTICS_FORMAT, DIAGNOSTICS_LEVEL};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::filter::EnvFilter;
use tracing_subscriber::fmt::format::{DefaultFields, FormatFields, Writer};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};
use tracing_subscriber::util::SubscriberInitExt as _;

/// Libraries log details for their developers at INFO, such as each retry of object_store. AWS's
/// libraries warn of every place without credentials; the tier reports problems of the store
/// itself. openraft calls each unanswered heartbeat an error; errors that matter terminate the
/// process with our own log line.
const LIBRARIES: &str = "openraft=off,quinn=warn,rustls=warn,foyer=warn,foyer_storage=warn,foyer_memory=warn,hyper=warn,\
                         object_store=warn,aws=error";

/// Number of kept warnings.
const WARNINGS_MAX: usize = 20;

/// The newest warnings and errors, oldest first.
#[derive(Debug, Clone, Default)]
pub struct Warnings(Arc<Mutex<VecDeque<String>>>);

impl Warnings {
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        self.0.lock().iter().cloned().collect()
    }

    fn push(&self, line: String) {
        let mut lines = self.0.lock();
        if lines.len() == WARNINGS_MAX {
            lines.pop_front();
        }
        lines.push_back(line);
    }
}

impl<S: Subscriber> Layer<S> for Warnings {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let level = *event.metadata().level();
        if level <= Level::WARN {
            let mut line = Line(format!("{level}"));
            event.record(&mut line);
            self.push(line.0);
        }
    }
}

/// The fields of an event as one line.
struct Line(String);

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // Writing to a string cannot fail.
        let _ = match field.name() {
            "message" => write!(self.0, " {value:?}"),
            name => write!(self.0, " {name}={value:?}"),
        };
    }
}

/// The usual text of the fields of an event, which can have names that tenants have chosen.
struct EscapedFields;

impl<'a> FormatFields<'a> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'a>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&escaped(&text))
    }
}

/// Starts logging to standard error according to the settings. `RUST_LOG` overrides the level. Only the
/// first call in a process has an effect.
pub fn start(settings: &Settings) -> Warnings {
    let warnings = Warnings::default();
    let level = settings.get(&DIAGNOSTICS_LEVEL);
    let filter = EnvFilter::try_from_default_env()
        .unwrap_or_else(|_| EnvFilter::new(format!("{level},{LIBRARIES}")));
    let json = match settings.get(&DIAGNOSTICS_FORMAT).as_str() {
        "json" => true,
        "human" => false,
        _ => !std::io::stderr().is_terminal(),
    };
    let registry = tracing_subscriber::registry().with(filter).with(warnings.clone());
    let print = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let started = if json {
        registry.with(print.json()).try_init()
    } else {
        let ansi = std::io::stderr().is_terminal();
        registry.with(print.with_target(false).with_ansi(ansi).fmt_fields(EscapedFields)).try_init()
    };
    // Only tests call it twice.
    drop(started);
    warnings
}
