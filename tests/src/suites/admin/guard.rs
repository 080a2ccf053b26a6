//! Sends every request as each kind of visitor that lacks its rights. It must be refused in the
//! same way whether its resource exists or not, and leave an audit line that names the resource.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::api::Api;
use super::routes::{Request, requests};
use super::site::{ABSENT, HIDDEN, SECRET, Site};
use crate::suite::Run;

/// A visitor, the status of its refusals, and the requests that it must not make.
type Outsider = (&'static str, Api, u16, fn(&Request) -> bool);

pub(super) fn run(run: &mut Run, site: &Site) -> Result<()> {
    let (existing, missing) = (requests(site, SECRET)?, requests(site, ABSENT)?);
    run.note(format_args!("{} routes", existing.len()));
    let undeclared = existing.iter().find(|request| request.rights.is_empty());
    ensure!(undeclared.is_none(), "no rights are declared for {undeclared:?}");
    let admin = || site.user("admin");
    let outsiders: [Outsider; 7] = [
        ("anonymous", site.anonymous(), 401, |_| true),
        ("a user without rights", site.user("nobody"), 403, |_| true),
        ("a tenant's user without rights", site.user("acme/bob"), 403, |_| true),
        ("a tenant's super user", site.user("acme/admin"), 403, |of| of.needs("not for tenants")),
        ("a foreign origin", admin().with("Origin: https://shop.example"), 403, |_| true),
        ("a foreign host name", admin().with("Host: shop.example"), 403, |_| true),
        ("an operator without topics", site.user("operator"), 403, |of| {
            // Create and Delete on the cluster count for every topic.
            let is_needed =
                |right: &String| !right.starts_with("Create") && !right.starts_with("Delete");
            let is_on_topic =
                |right: &String| right.contains("the topic") || right.contains("every topic");
            of.rights.iter().any(|right| is_on_topic(right) && is_needed(right))
        }),
    ];
    for (who, api, status, is_forbidden) in outsiders {
        let written = site.complete_audit()?.len();
        let pairs = || existing.iter().zip(&missing).filter(|(request, _)| is_forbidden(request));
        for pair in pairs() {
            run.check(format_args!("{who}: {}", pair.0.line), refused(site, &api, status, pair));
        }
        let audit = site.complete_audit()?;
        let recorded = pairs().try_for_each(|(request, _)| is_recorded(&audit[written..], request));
        run.check(format_args!("{who}: the audit log has every refusal"), recorded);
    }
    run.check("lists have only permitted topics", hidden_from_operator(site, &missing));
    run.check("a tenant has its own names", hidden_from_tenant(site));
    Ok(())
}

fn refused(site: &Site, api: &Api, status: u16, pair: (&Request, &Request)) -> Result<()> {
    let existing = site.attempt(api, &pair.0.line, &pair.0.body)?;
    let missing = site.attempt(api, &pair.1.line, &pair.1.body)?;
    ensure!((existing.status, missing.status) == (status, status), "{existing:?}, {missing:?}");
    ensure!(existing.body.replace(SECRET, ABSENT) == missing.body, "{existing:?}, {missing:?}");
    Ok(())
}

fn is_recorded(audit: &[Value], request: &Request) -> Result<()> {
    let asked = request.line.split('?').next().unwrap_or_default();
    let is_named = request.line.contains(SECRET) || request.body.contains(&format!("\"{SECRET}\""));
    let line = audit.iter().find(|line| {
        let detail = line["detail"].as_str().unwrap_or_default();
        let rest =
            detail.strip_prefix(asked).filter(|rest| rest.is_empty() || rest.starts_with(' '));
        line["event"] == "denied"
            && line["api"].is_string()
            && line["resource"].is_string()
            && rest.is_some_and(|rest| !is_named || rest.contains(SECRET))
    });
    line.map(drop).with_context(|| format!("no line for {}", request.line))
}

/// Describe on the cluster does not reveal topics, on any page that shows them to a super user.
fn hidden_from_operator(site: &Site, requests: &[Request]) -> Result<()> {
    let pages =
        requests.iter().filter(|of| of.line.starts_with("GET") && !of.line.contains(ABSENT));
    let pages = pages.map(|request| &*request.line).chain(["GET /v1/tier/objects"]);
    let mut revealing = 0;
    for line in pages {
        revealing += usize::from(site.user("admin").send(line, "")?.body.contains(HIDDEN));
        let answer = site.attempt(&site.user("operator"), line, "")?;
        ensure!(!answer.body.contains(HIDDEN), "{line}: {}", answer.body);
    }
    ensure!(revealing >= 5, "only {revealing} pages name the topic at all");
    let line = format!("GET /v1/operations/{}", site.operation);
    site.user("operator").expect(404, &line, &Value::Null).map(drop)
}

fn hidden_from_tenant(site: &Site) -> Result<()> {
    let tenant = site.user("acme/admin");
    for list in ["topics", "groups", "users", "acls"] {
        let page = tenant.get(&format!("/v1/{list}"))?.to_string();
        ensure!(!page.contains(SECRET) && !page.contains("operator"), "{list}: {page}");
    }
    for line in ["GET /v1/topics/secret", "DELETE /v1/topics/secret", "DELETE /v1/groups/secret"] {
        tenant.expect(404, line, &Value::Null)?;
    }
    Ok(())
}
