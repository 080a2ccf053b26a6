//! Runs a node until it is stopped: the common part of `dev` and `server`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use strandline_node::Node;
use strandline_node::diagnostics;
use strandline_resources::end_on_panic;
use strandline_settings::Settings;
use strandline_settings::broker_settings::LISTENER_SECURITY_PROTOCOL_MAP;
use strandline_settings::own_settings::{ADMIN_LISTENER, CONSOLE_ENABLE, THREADS};
use tokio::signal::unix::{SignalKind, signal};

use super::output::{bootstrap_option, line, note};
use super::text_file::write_whole;
use super::{descriptors, heap, profile, service};

/// Options of a run that are not broker settings.
#[derive(Debug, Default)]
pub(super) struct ServeOptions {
    /// Also receives the ready line.
    pub(super) ready_file: Option<PathBuf>,
    /// Command to run; the node stops when it exits, and this process exits with its status.
    pub(super) exec: Vec<String>,
    /// Whether to print example commands.
    pub(super) suggest: bool,
    /// Whether the ready line has the process id.
    pub(super) with_pid: bool,
    /// Whether the ready line has the URL of the schema registry.
    pub(super) with_registry: bool,
    /// Whether the broker stops when standard input is closed.
    pub(super) with_parent: bool,
}

/// Runs a node until Ctrl-C, SIGTERM, or the end of the command.
pub(super) fn serve(settings: Settings, options: &ServeOptions) -> Result<ExitCode> {
    let threads = usize::try_from(settings.get(&THREADS)).unwrap_or(1);
    heap::limit_free_memory(threads);
    let warnings = diagnostics::start(&settings);
    end_on_panic();
    descriptors::make_room();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(threads)
        .thread_name("broker")
        .enable_all()
        .build()
        .context("cannot start the worker threads")?;
    let code = runtime.block_on(async {
        // Signal handlers first: a signal during the start must not be lost.
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let orphaned = orphaned(options.with_parent);
        tokio::pin!(orphaned);
        // In a cluster a start may wait for other brokers.
        let node = tokio::select! {
            node = Node::start(settings, warnings) => node?,
            _ = interrupt.recv() => return Ok(ExitCode::SUCCESS),
            _ = terminate.recv() => return Ok(ExitCode::SUCCESS),
            () = &mut orphaned => return Ok(ExitCode::SUCCESS),
        };
        let bootstrap = node.bootstrap();
        let mut ready = format!("ready bootstrap={bootstrap} admin={}", node.admin());
        if options.with_pid {
            ready = format!("{ready} pid={}", std::process::id());
        }
        if options.with_registry {
            ready = format!("{ready} registry={}", node.registry());
        }
        if !options.with_parent {
            suggest_release_build();
        }
        line(&ready)?;
        if let Some(path) = &options.ready_file {
            write_whole(path, &format!("{ready}\n"))
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        service::notify("READY=1");
        if options.suggest {
            suggest(&bootstrap);
            name_console(node.broker().settings, &node.admin());
        }
        let code = tokio::select! {
            code = command(&options.exec, &bootstrap), if !options.exec.is_empty() => code?,
            _ = interrupt.recv() => ExitCode::SUCCESS,
            _ = terminate.recv() => ExitCode::SUCCESS,
            () = &mut orphaned => ExitCode::SUCCESS,
        };
        note("stopping");
        service::notify("STOPPING=1");
        node.shutdown().await;
        anyhow::Ok(code)
    })?;
    Ok(code)
}

/// Completes when standard input is closed, which means that the parent process has exited.
async fn orphaned(with_parent: bool) {
    if !with_parent {
        return std::future::pending().await;
    }
    let (sender, closed) = tokio::sync::oneshot::channel::<()>();
    // A thread of its own: the runtime would wait for a read that never ends.
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        drop(sender);
    });
    let _ = closed.await;
}

/// Runs the command of `--exec`.
pub(super) async fn command(words: &[String], bootstrap: &str) -> Result<ExitCode> {
    let [program, arguments @ ..] = words else {
        return Ok(ExitCode::SUCCESS);
    };
    let status = tokio::process::Command::new(program)
        .args(arguments)
        .env("BOOTSTRAP_SERVERS", bootstrap)
        .kill_on_drop(true)
        .status()
        .await
        .with_context(|| format!("cannot run `{program}`"))?;
    // A command that was killed by a signal has no exit code.
    let code = status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(128);
    Ok(ExitCode::from(code))
}

/// Prints the address of the console, if the admin port at `admin` has one.
pub(super) fn name_console(settings: &Settings, admin: &str) {
    if settings.get(&CONSOLE_ENABLE) && settings.get(&ADMIN_LISTENER).is_some() {
        let map = settings.get(&LISTENER_SECURITY_PROTOCOL_MAP);
        let has_tls = map
            .iter()
            .map(|item| item.to_uppercase())
            .any(|item| item.starts_with("ADMIN:") && item.ends_with("SSL"));
        note(format!("The console: {}://{admin}/\n", if has_tls { "https" } else { "http" }));
    }
}

/// Keeps people from judging the broker's speed by the build that is quickest to compile.
pub(super) fn suggest_release_build() {
    if cfg!(unoptimized) {
        note("This build is not optimized. For full speed, use `cargo run --release`.");
    }
}

/// Prints three example commands.
pub(super) fn suggest(bootstrap: &str) {
    let program = own_command().unwrap_or_else(|| "strandline".to_owned());
    let (at, first) = match (bootstrap.contains(','), profile::selected(None)) {
        // With BOOTSTRAP_SERVERS set, the examples work even if a broker is down or a profile is
        // selected.
        (true, _) => (String::new(), format!("  export BOOTSTRAP_SERVERS={bootstrap}\n")),
        (false, Ok(None)) => (bootstrap_option(bootstrap), String::new()),
        (false, _) => (format!(" -b {bootstrap}"), String::new()),
    };
    note(format!(
        "\nTry, in another terminal:\n{first}  {program} topic{at} create demo --partitions 3\n  \
         echo hello | {program} produce{at} demo\n  {program} consume{at} demo\n\
         Or point any Kafka client at {bootstrap}. Ctrl-C stops.\n"
    ));
}

/// A command that runs this program in the current directory, as short as possible.
fn own_command() -> Option<String> {
    let program = std::env::current_exe().ok()?;
    let searched = std::env::var_os("PATH").unwrap_or_default();
    let directory = std::env::current_dir().ok()?;
    command_for(&program, &searched, &directory)
}

fn command_for(program: &Path, searched: &OsStr, directory: &Path) -> Option<String> {
    let name = program.file_name()?;
    let found = std::env::split_paths(searched)
        .filter_map(|folder| folder.join(name).canonicalize().ok())
        .next();
    let shown = if found.as_deref() == Some(program) {
        Path::new(name).to_owned()
    } else {
        match program.strip_prefix(directory) {
            // A shell does not look for a plain name in the current directory.
            Ok(below) => Path::new(".").join(below),
            Err(_) => program.to_owned(),
        }
    };
    shown.to_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn suggested_commands_work_without_an_installation() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path().canonicalize().unwrap();
        let program = folder.join("bin/strandline");
        fs::create_dir(folder.join("bin")).unwrap();
        fs::write(&program, "").unwrap();
        let command = |searched: &Path, directory: &Path| {
            command_for(&program, searched.as_os_str(), directory).unwrap()
        };
        let (bin, elsewhere) = (folder.join("bin"), folder.join("other"));
        assert_eq!(command(&bin, &elsewhere), "strandline");
        assert_eq!(command(&elsewhere, &bin), "./strandline");
        assert_eq!(command(&elsewhere, &folder), "./bin/strandline");
        assert_eq!(command(&elsewhere, &elsewhere), program.to_str().unwrap());
    }
}
