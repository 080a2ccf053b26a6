//! A dry run says what it would do, or fails as its command does. The cluster and the files are the
//! same afterwards.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use super::shell::{Shell, broker};

const SETUP: [&str; 17] = [
    "topic create people -p 1 -c cleanup.policy=compact",
    "topic create orders -p 1",
    "produce orders --file sale.avsc",
    "group reset shop --topic orders --to 1 --execute",
    "schema register sales-value sale.avsc",
    "acl allow alice read --topic orders",
    "quota set --user alice producer_byte_rate=1000",
    "plan set tiny --based-on small",
    "plan set spare",
    "tenant create acme --plan tiny",
    "topic create scratch -c remote.storage.enable=false",
    "topic create vault -c deletion.protection=true",
    "schema register vault-value sale.avsc",
    "schema delete vault-value",
    "security create-certs --out certs",
    "profile set other -b BROKER",
    "restore-point create",
];

/// Commands, and a part of what their dry runs print.
const PREVIEWS: [(&str, &str); 25] = [
    ("user create alice", "replace the password of alice"),
    ("user create bob", "create the user bob"),
    ("user rotate alice --overlap 1h", "within 1h"),
    ("user delete alice --acls", "alice and 1 ACL"),
    ("quota set --user alice producer_byte_rate=5", "set producer_byte_rate to 5"),
    ("quota delete --user alice", "delete producer_byte_rate"),
    ("plan set tiny --limit topics=1", "tiny of 1 tenant with [topics=1]"),
    ("plan delete spare", "delete the plan spare"),
    ("tenant alter acme --plan small", "plan=small"),
    ("tenant delete acme --yes", "delete acme"),
    ("schema compatibility sales-value --set none", "with NONE"),
    ("schema delete sales-value", "[1] of sales-value"),
    ("group reset shop --topic orders --to earliest", "nothing was changed"),
    ("topic forget people", "values of people"),
    ("topic repair orders --partition 0", "verify orders-0"),
    ("tier offload orders", "records of orders"),
    ("tier adopt", "nothing was changed"),
    ("link create old --from BROKER --topics moved", "copy moved from"),
    ("import --from BROKER --topics moved", "copy moved from"),
    ("security create-certs --out certs", "replace certs/broker.pem"),
    ("profile set other -b BROKER,BROKER", "replace the profile other"),
    ("profile delete other", "delete the profile other"),
    ("cluster init --set data.dir=new", "create a cluster"),
    ("cluster drain 1", "move all replicas"),
    ("restore --from store --yes --set data.dir=new", "the newest state"),
];

/// Commands that are refused, and a part of the reason that their dry runs must give too.
const REFUSALS: [(&str, &str); 21] = [
    ("plan set tiny --based-on small", "only a new plan"),
    ("plan set tiny --limit topcs=5", "topcs"),
    ("plan delete small", "built in"),
    ("plan delete tiny", "give its tenants another plan"),
    ("tenant alter acme --plan typo", "no plan `typo`"),
    ("cluster drain 9", "9"),
    ("cluster drain 9 --admin ADMIN", "no broker 9"),
    ("cluster drain 9 --undo --admin ADMIN", "no broker 9"),
    ("cluster remove 9", "no broker 9"),
    ("cluster remove 1 --admin ADMIN", "still has"),
    ("cluster replace 9", "no broker 9"),
    ("cluster replace 1", "alive"),
    ("cluster replace 1 --unclean --admin ADMIN", "alive"),
    ("group delete typo", "GROUP_ID_NOT_FOUND"),
    ("topic forget orders", "cleanup.policy=compact"),
    ("tier offload scratch", "not tiered"),
    ("schema delete vault-value --permanent", "is protected"),
    ("quota set --ip 127.0.0.1 producer_byte_rate=5", "quota"),
    ("user rotate alice --overlap 31d", "30 days"),
    ("restore --from store --yes --set data.dir=data", "data"),
    ("restore --copy-of store --to store --yes --set data.dir=new", "choose an empty prefix"),
];

/// These show what the commands above would change.
const STATE: [&str; 5] =
    ["export", "profile list", "tenant describe acme", "consume orders", "schema list"];

pub(super) fn run(dir: &Path) -> Result<()> {
    let mut broker = broker(dir)
        .tier(dir.join("store").display().to_string())
        .set("authorizer.class.name", "acl")
        .set("super.users", "User:ANONYMOUS")
        .set("tenant.users", "true")
        .start()?;
    let shell = Shell::new(dir, broker.bootstrap(), broker.admin())?;
    std::fs::write(dir.join("sale.avsc"), "\"int\"\n")?;
    shell.command("user create alice")?.input("password one\n").output()?;
    for words in SETUP {
        shell.run(&words.replace("BROKER", broker.bootstrap()))?;
    }
    let before = state(&shell, dir)?;
    for (words, part) in PREVIEWS {
        let words = words.replace("BROKER", broker.bootstrap());
        let printed = shell.run(&format!("{words} --dry-run"))?;
        ensure!(printed.contains(part), "`{words}` prints `{printed}`");
    }
    for words in [
        "user delete",
        "tenant delete",
        "plan delete",
        "link delete",
        "topic forget",
        "tier offload",
    ] {
        shell.refuses(&format!("{words} typo --dry-run"), "typo")?;
    }
    let restore = "restore --from store --set data.dir=new --dry-run";
    shell.refuses(&format!("{restore} --at 1d"), "no restore point that old")?;
    let points = shell.json("restore-point list")?;
    let first = points["restore_points"][0]["time"].as_str().context("no restore point")?;
    let printed = shell.run(&format!("{restore} --at {first}"))?;
    ensure!(printed.contains(&format!("point of {first}")), "the restore prints `{printed}`");
    for (words, reason) in REFUSALS {
        for option in [" --dry-run", ""] {
            let words = words.replace("ADMIN", broker.admin()) + option;
            let ended = shell.command(&words)?.input("password two\n").finish()?;
            ensure!(!ended.is_success() && ended.stderr.contains(reason), "`{words}`: {ended:?}");
        }
    }
    let after = state(&shell, dir)?;
    ensure!(after == before, "{before:#?} has become {after:#?}");
    ensure!(!dir.join("new").exists(), "a data directory was created");
    ensure!(!shell.run("cluster status")?.contains("draining"), "the broker is being drained");
    broker.stop()?;

    shell.run("dev --free-ports --data data --reset --yes --dry-run")?;
    ensure!(dir.join("data/metadata/lock").exists(), "the data directory was reset");
    let restored = shell.run("restore --from store --yes --set data.dir=new")?;
    ensure!(restored.contains("orders"), "{restored}");
    Ok(())
}

fn state(shell: &Shell, dir: &Path) -> Result<Vec<String>> {
    let mut state = vec![
        std::fs::read_to_string(dir.join("certs/broker.pem"))?,
        shell.run("group reset shop --topic orders --shift-by 0 --export")?,
    ];
    for words in STATE {
        state.push(shell.run(words)?);
    }
    Ok(state)
}
