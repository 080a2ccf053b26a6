//! The console on the admin port. It has a login of its own, and so is not behind the guard.

use std::sync::Arc;

use axum::extract::{ConnectInfo, Request};
use axum::{Router, middleware};
use strandline_admin_api::Client;
use strandline_console::{AdminApi, AdminPort, Console, Login, User};
use strandline_settings::listeners::ADMIN;
use strandline_settings::own_settings::CONSOLE_ENABLE;

use super::guard::{Guard, Visitor};
use super::listener::Peer;
use super::session::Session;
use crate::stages::Process;

#[derive(Debug)]
struct Sessions(Arc<Process>);

impl AdminApi for Sessions {
    fn console(&self) -> Option<&Console> {
        self.0.stages.serving().ok().map(|serving| &serving.console)
    }

    fn client(&self, User { tenant, principal, host }: User) -> Client {
        let visitor = Visitor::user((tenant, principal), host, &self.0.stages);
        Session { process: Arc::clone(&self.0), visitor }.client()
    }
}

/// The pages of the console, if there is one.
pub(super) fn routes(process: &Arc<Process>, guard: &Guard) -> Router {
    if !process.settings.get(&CONSOLE_ENABLE) {
        return Router::new();
    }
    let login = guard
        .authenticator
        .clone()
        .map(|authenticator| Login { listener: ADMIN.to_owned(), authenticator });
    let api = Box::new(Sessions(Arc::clone(process)));
    let has_tls = guard.tls.is_some();
    let port = AdminPort { api, has_tls, login };
    let name_peer = move |ConnectInfo(peer): ConnectInfo<Peer>, mut request: Request| async move {
        let peer = strandline_console::Peer {
            host: peer.address.ip(),
            principal: peer.principal,
            has_tls,
        };
        request.extensions_mut().insert(peer);
        request
    };
    strandline_console::routes(port).layer(middleware::map_request(name_peer))
}
