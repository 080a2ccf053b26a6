//! Submits every form of the console as each kind of visitor that lacks its rights.

use anyhow::{Context as _, Result, ensure};
use strandline_harness::http::Answer;
use strandline_harness::workspace;

use super::api::{Api, PASSWORD};
use super::site::{ABSENT, SECRET, Site};
use crate::suite::Run;

/// Has the table of forms, in its function `change`.
const PAGES: &str = "broker/capabilities/console/src/pages/mod.rs";

/// Enough for each form to get as far as its permission check.
const FIELDS: &str = "name=NAME&topic=NAME&group=NAME&user=NAME&topics=NAME&password=other&broker=1\
                      &partitions=2&config=retention.ms&value=1&quota=producer_byte_rate&limit=1\
                      &principal=User:NAME&permission=3&operation=3&type=2&pattern=3&host=*\
                      &confirm=NAME&once=form";

const FORM: &str = "Content-Type: application/x-www-form-urlencoded";

/// A browser with its cookie, and the token of its forms.
struct Browser {
    api: Api,
    csrf: String,
}

pub(super) fn run(run: &mut Run, site: &Site) -> Result<()> {
    let source = std::fs::read_to_string(workspace::root().join(PAGES))?;
    let table = source.split_once("fn change(").context("no table of forms")?.1;
    let forms: Vec<&str> = table.split('"').filter(|text| text.starts_with("/console/")).collect();
    ensure!(forms.len() >= 19, "only these forms were found: {forms:?}");
    let admin = Browser::of(site, "admin")?;
    let foreign = Browser { api: admin.api.with("Sec-Fetch-Site: cross-site"), ..admin };
    for (who, browser, status) in [
        ("anonymous", Browser::new(site)?, 303),
        ("a user without rights", Browser::of(site, "nobody")?, 403),
        ("a tenant's user without rights", Browser::of(site, "acme/bob")?, 403),
        ("a foreign origin", foreign, 403),
    ] {
        for form in &forms {
            run.check(format_args!("{who}: {form}"), browser.is_refused(site, form, status));
        }
    }
    Ok(())
}

impl Browser {
    fn new(site: &Site) -> Result<Self> {
        Self::with_cookie(site, &site.anonymous().send("GET /console/login", "")?, "/console/login")
    }

    fn of(site: &Site, user: &str) -> Result<Self> {
        let Self { api, csrf } = Self::new(site)?;
        let fields = format!("csrf={csrf}&user={user}&password={PASSWORD}");
        Self::with_cookie(site, &api.send("POST /console/login", &fields)?, "/console/topics")
    }

    /// Takes the cookie of `answer`, and the token on `page`.
    fn with_cookie(site: &Site, answer: &Answer, page: &str) -> Result<Self> {
        let cookie = answer.header("set-cookie").and_then(|cookie| cookie.split(';').next());
        let cookie = cookie.with_context(|| format!("no cookie: {answer:?}"))?;
        let api = site.anonymous().with(&format!("Cookie: {cookie}")).with(FORM);
        let page = api.send(&format!("GET {page}"), "")?.body;
        let csrf =
            page.split_once("name=\"csrf\" value=\"").and_then(|(_, of)| of.split('"').next());
        Ok(Self { csrf: csrf.context("a page without a form")?.to_owned(), api })
    }

    fn is_refused(&self, site: &Site, form: &str, status: u16) -> Result<()> {
        let written = site.complete_audit()?.len();
        let submit = |name| {
            let (source, fields) = (site.source.bootstrap(), FIELDS.replace("NAME", name));
            // For the forms of links, a tenant means another request.
            let tenant = if form.starts_with("/console/tenant") { name } else { "" };
            let fields = format!("csrf={}&source={source}&tenant={tenant}&{fields}", self.csrf);
            // A form can cause several refusals.
            std::thread::sleep(std::time::Duration::from_millis(30));
            site.attempt(&self.api, &format!("POST {form}"), &fields)
        };
        let (existing, missing) = (submit(SECRET)?, submit(ABSENT)?);
        ensure!((existing.status, missing.status) == (status, status), "{existing:?}");
        ensure!(
            existing.body.replace(SECRET, ABSENT) == missing.body.replace(SECRET, ABSENT),
            "{existing:?}, {missing:?}"
        );
        let is_login =
            existing.header("location").is_none_or(|to| to.starts_with("/console/login"));
        ensure!(is_login, "{existing:?}");
        let audit = site.complete_audit()?.split_off(written);
        let is_its = |line: &serde_json::Value| {
            let detail = line["detail"].as_str().unwrap_or_default();
            line["event"] == "denied" && detail.contains(form) && detail.contains(SECRET)
        };
        ensure!(audit.iter().any(is_its), "no audit line names the resource: {audit:?}");
        Ok(())
    }
}
