//! The pages. A new kind of thing, such as tables, gets a file, a line in
//! [`SECTIONS`](crate::navigation::SECTIONS), and arms in [`page`] and [`change`].

mod audit;
mod clients;
mod cluster;
mod configs;
mod erasures;
mod export;
mod find;
mod group_diagnosis;
mod group_list;
mod groups;
mod links;
mod overview;
mod plans;
mod produce;
mod produce_again;
mod queue_actions;
mod queues;
mod quotas;
mod record;
mod record_query;
mod records;
mod reset;
mod rules;
mod schemas;
mod settings;
mod tables;
mod tenant;
mod tenant_usage;
mod tenants;
mod tier;
mod topic;
mod topic_actions;
mod topics;
mod users;

use futures::FutureExt as _;

pub(crate) use self::export::{EXPORT, export};
pub(crate) use self::record::{DOWNLOAD, download};
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::layout::Page;
use crate::navigation::FIND;

pub(crate) async fn page(cx: &Context<'_>) -> Result<Page> {
    let page = match cx.path {
        "/" => overview::page(cx).boxed(),
        FIND => find::page(cx).boxed(),
        "/console/topics" => topics::list(cx).boxed(),
        "/console/topics/new" => return topics::new(cx),
        "/console/topic" => topic::partitions(cx).boxed(),
        "/console/topic/partitions" => topic::grow_form(cx).boxed(),
        "/console/topic/delete" => topic::delete_form(cx).boxed(),
        "/console/topic/configs" => configs::list(cx).boxed(),
        "/console/topic/config" => configs::edit(cx).boxed(),
        "/console/topic/records" => records::page(cx).boxed(),
        "/console/topic/record" => record::page(cx).boxed(),
        "/console/topic/produce" => produce::page(cx).boxed(),
        "/console/topic/consumers" => group_list::of_topic(cx).boxed(),
        "/console/topic/clone" => return topic_actions::clone_form(cx),
        "/console/topic/offload" => return topic_actions::offload_form(cx),
        "/console/topic/empty" => topic_actions::empty_form(cx).boxed(),
        "/console/topics/undelete" => return topic_actions::undelete_form(cx),
        "/console/clients" => clients::list(cx).boxed(),
        "/console/groups" => group_list::list(cx).boxed(),
        "/console/group" => groups::describe(cx).boxed(),
        "/console/group/delete" => return groups::delete_form(cx),
        "/console/group/reset" => reset::page(cx).boxed(),
        "/console/schemas" => schemas::list(cx).boxed(),
        "/console/schema" => schemas::describe(cx).boxed(),
        "/console/schema/diff" => schemas::diff(cx).boxed(),
        "/console/users" => users::list(cx).boxed(),
        "/console/users/new" => return users::new(cx),
        "/console/users/rotate" => return users::rotate_form(cx),
        "/console/users/delete" => return users::delete_form(cx),
        "/console/rules" => rules::list(cx).boxed(),
        "/console/rules/new" => return rules::new(cx),
        "/console/rules/delete" => return rules::delete_form(cx),
        "/console/quotas" => quotas::list(cx).boxed(),
        "/console/quotas/new" => return quotas::new(cx),
        "/console/quotas/delete" => return quotas::delete_form(cx),
        "/console/tenants" => tenants::list(cx).boxed(),
        "/console/tenants/new" => tenant::new(cx).boxed(),
        "/console/tenant" => tenant::describe(cx).boxed(),
        "/console/tenant/usage" => tenant_usage::page(cx).boxed(),
        "/console/tenant/alter" => tenant::alter_form(cx).boxed(),
        "/console/tenant/suspend" => return tenant::suspend_form(cx),
        "/console/tenant/resume" => return tenant::resume_form(cx),
        "/console/tenant/delete" => tenant::delete_form(cx).boxed(),
        "/console/limits" => tenant::own(cx).boxed(),
        "/console/plans" => plans::list(cx).boxed(),
        "/console/plan" => plans::describe(cx).boxed(),
        "/console/plan/set" => return plans::set_form(cx),
        "/console/plan/delete" => return plans::delete_form(cx),
        "/console/cluster" => cluster::page(cx).boxed(),
        "/console/cluster/drain" => return cluster::drain_form(cx),
        "/console/cluster/upgrade" => cluster::upgrade_form(cx).boxed(),
        "/console/cluster/settings" => settings::list(cx).boxed(),
        "/console/cluster/setting" => settings::edit(cx).boxed(),
        "/console/tier" => tier::cost(cx).boxed(),
        "/console/tier/objects" => tier::objects(cx).boxed(),
        "/console/tier/restore-points" => tier::restore_points(cx).boxed(),
        "/console/links" => links::list(cx).boxed(),
        "/console/links/new" => return links::new(cx),
        "/console/links/delete" => return links::delete_form(cx),
        "/console/links/open" => return links::open_form(cx),
        "/console/tables" => tables::list(cx).boxed(),
        "/console/table" => tables::describe(cx).boxed(),
        "/console/erasures" => erasures::list(cx).boxed(),
        "/console/audit" => audit::page(cx).boxed(),
        _ => queues::page(cx).ok_or_else(|| Error::not_found("There is no such page."))?,
    };
    page.await
}

/// Does what the form of a page asks for.
pub(crate) async fn change(cx: &Context<'_>) -> Result<Done> {
    let change = match cx.path {
        "/console/topics/new" => topics::create(cx).boxed(),
        "/console/topic/partitions" => topic::grow(cx).boxed(),
        "/console/topic/delete" => topic::delete(cx).boxed(),
        "/console/topic/config" => configs::alter(cx).boxed(),
        "/console/topic/produce" => produce::send(cx).boxed(),
        "/console/topic/clone" => topic_actions::clone(cx).boxed(),
        "/console/topic/offload" => topic_actions::offload(cx).boxed(),
        "/console/topic/empty" => topic_actions::empty(cx).boxed(),
        "/console/topics/undelete" => topic_actions::undelete(cx).boxed(),
        "/console/cluster/setting" => settings::alter(cx).boxed(),
        "/console/group/delete" => groups::delete(cx).boxed(),
        "/console/group/reset" => reset::execute(cx).boxed(),
        path if let Some(action) = queue_actions::Action::at(path) => action.execute(cx).boxed(),
        "/console/users/new" => users::create(cx).boxed(),
        "/console/users/rotate" => users::rotate(cx).boxed(),
        "/console/users/delete" => users::delete(cx).boxed(),
        "/console/rules/new" => rules::create(cx).boxed(),
        "/console/rules/delete" => rules::delete(cx).boxed(),
        "/console/quotas/new" => quotas::set(cx).boxed(),
        "/console/quotas/delete" => quotas::delete(cx).boxed(),
        "/console/tenants/new" => tenant::create(cx).boxed(),
        "/console/tenant/alter" => tenant::alter(cx).boxed(),
        "/console/tenant/suspend" => tenant::suspend(cx).boxed(),
        "/console/tenant/resume" => tenant::resume(cx).boxed(),
        "/console/tenant/delete" => tenant::delete(cx).boxed(),
        "/console/plan/set" => plans::set(cx).boxed(),
        "/console/plan/delete" => plans::delete(cx).boxed(),
        "/console/cluster/drain" => cluster::drain(cx).boxed(),
        "/console/cluster/upgrade" => cluster::upgrade(cx).boxed(),
        "/console/tier/restore-points" => tier::take_restore_point(cx).boxed(),
        "/console/links/new" => links::create(cx).boxed(),
        "/console/links/delete" => links::delete(cx).boxed(),
        "/console/links/open" => links::open(cx).boxed(),
        _ => return Err(Error::not_found("There is no such form.")),
    };
    change.await
}
