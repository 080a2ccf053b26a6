//! The layout of `--help`. The texts are the doc comments in `arguments`.

use clap::{Arg, Command, CommandFactory as _};

use super::arguments::Arguments;

/// The top-level commands by task. clap can only list them under a single heading.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Run", &["dev", "server", "config", "bench", "profile", "completion"]),
    ("Records", &["topic", "produce", "consume", "group", "queue", "schema", "replay", "table"]),
    ("Access", &["user", "acl", "quota", "tenant", "plan", "erasure", "security"]),
    ("Migration", &["link", "import", "apply", "export"]),
    ("Backup", &["restore-point", "restore", "tier"]),
    ("Cluster", &["status", "top", "client", "cluster", "operation", "journal"]),
];

const TASKS: &str = "Common tasks:
  Find out why a group is slow               strandline group explain GROUP
  Restore yesterday's state on new brokers   strandline restore --at 1d
  Restore yesterday's state of a tenant      strandline tenant restore TENANT --at 1d
  Restore yesterday's state into a topic     strandline topic clone TOPIC COPY --at 1d
  Remove a customer that is a tenant         strandline tenant delete TENANT
  Remove a customer from a compacted topic   strandline topic forget TOPIC --key KEY
  Lower the cost of traffic between zones    strandline tier cost --zones

`strandline help COMMAND` describes a command. Those that delete or overwrite accept --dry-run.";

/// The options that say which cluster a command connects to, and as whom.
const CONNECTION: [&str; 6] =
    ["bootstrap", "admin", "profile", "command-config", "admin-config", "tenant"];

/// The command line with its headings.
pub(super) fn command() -> Command {
    let command = with_connection_heading(Arguments::command());
    let style = *command.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        template += &format!("\n{style}{heading}:{style:#}\n");
        for name in names {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            template += &format!("  {name:<15}{}\n", about.cloned().unwrap_or_default());
        }
    }
    template += &format!("\n{style}Options:{style:#}\n{{options}}{{after-help}}");
    command.help_template(template).after_help(TASKS)
}

fn with_connection_heading(command: Command) -> Command {
    let place = |option: Arg| {
        let is_connection = option.get_long().is_some_and(|name| CONNECTION.contains(&name));
        if is_connection { option.help_heading("Connection") } else { option }
    };
    command.mut_args(place).mut_subcommands(with_connection_heading)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These can delete or overwrite data, settings, passwords or files.
    const WITH_DRY_RUN: &str = "
        dev, produce, apply, import, restore, security create-certs, table drop, acl delete,
        topic alter, topic empty, topic delete, topic forget, topic repair,
        schema compatibility, schema delete, schema import, group reset, group delete,
        queue alter, queue delete, queue skip, queue put-back,
        user create, user rotate, user delete, quota set, quota delete, plan set, plan delete,
        tenant alter, tenant restore, tenant delete, profile set, profile delete,
        link create, link promote, link failback, link delete,
        tier setup, tier recover, tier adopt, tier offload,
        cluster init, cluster set-password, cluster certificate, cluster config, cluster drain,
        cluster remove, cluster replace, cluster recover, cluster restore, cluster upgrade";

    /// These only read, add something, switch a state, or clean up what they have created.
    const WITHOUT_DRY_RUN: &str = "
        server, config, consume, replay, bench, top, export, status, completion, client list,
        dev fault slow, dev fault unavailable, dev fault clear,
        topic create, topic list, topic describe, topic clone, topic undelete,
        schema list, schema get, schema register, schema check, schema diff,
        group list, group describe, group explain, user list, acl list, acl allow, acl deny,
        queue create, queue list, queue describe, queue pause, queue resume, queue retry,
        queue dead-letters, queue receive, queue accept, queue release, queue reject, queue extend,
        quota list, plan list, plan describe, profile use, profile clear, profile list,
        tenant create, tenant list, tenant describe, tenant usage, tenant suspend, tenant resume,
        link status, link verify, link cutover, restore-point create, restore-point list,
        table list, table describe, table connect, table policy, table acknowledge,
        tier ls, tier objects, tier verify, tier cat, tier cost, tier check, tier home, tier move,
        tier snapshot, tier snapshots, tier drill, tier show,
        operation list, operation watch, operation cancel, erasure list, erasure describe,
        cluster status, cluster moves, cluster can-stop, cluster add,
        journal ls, journal dump, journal verify";

    /// The visible commands below `parent` that can be run, and whether each has `--dry-run`.
    fn runnable(parent: &Command, prefix: &str) -> Vec<(String, bool)> {
        let mut found = Vec::new();
        for command in parent.get_subcommands().filter(|command| !command.is_hide_set()) {
            let name = format!("{prefix}{}", command.get_name());
            found.extend(runnable(command, &format!("{name} ")));
            if !command.is_subcommand_required_set() {
                let mut options = command.get_arguments();
                found.push((name, options.any(|option| option.get_long() == Some("dry-run"))));
            }
        }
        found
    }

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let command = command();
        let visible = command.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<&str> = visible.map(Command::get_name).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }

    #[test]
    fn every_command_has_a_dry_run_or_is_known_to_need_none() {
        let mut expected = Vec::new();
        for (names, has_dry_run) in [(WITH_DRY_RUN, true), (WITHOUT_DRY_RUN, false)] {
            expected.extend(names.split(',').map(|name| (name.trim().to_owned(), has_dry_run)));
        }
        let mut found = runnable(&command(), "");
        expected.sort();
        found.sort();
        assert_eq!(found, expected);
    }

    #[test]
    fn a_dry_run_is_refused_where_it_would_be_ignored() {
        for line in [
            "s group reset g --topic t --to 1 --execute",
            "s topic repair t --partition 0 --execute",
            "s tier adopt --execute",
            "s link failback l --from h:1 --topics t --execute --save d",
            "s dev --ephemeral",
        ] {
            assert!(command().try_get_matches_from(line.split(' ')).is_ok(), "{line}");
            let words = line.split(' ').chain(["--dry-run"]);
            assert!(command().try_get_matches_from(words).is_err(), "{line}");
        }
    }
}
