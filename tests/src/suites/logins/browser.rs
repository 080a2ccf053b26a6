//! What a login needs of a browser: a cookie, redirects, links and a form.

use std::net::IpAddr;
use std::sync::Mutex;

use anyhow::{Context as _, Result, bail, ensure};
use reqwest::header::{COOKIE, HeaderMap, LOCATION, SET_COOKIE};
use reqwest::{Client, Url};

use super::TIMEOUT;

const REDIRECTS_MAX: usize = 8;

pub(super) struct Browser {
    client: Client,
    console: Url,
    cookie: Mutex<String>,
}

#[derive(Debug)]
pub(super) struct Page {
    pub(super) status: u16,
    /// Path and query, after all redirects.
    pub(super) address: String,
    pub(super) text: String,
}

impl Browser {
    pub(super) fn new(admin: &str) -> Result<Self> {
        Self::with_address(admin, [127, 0, 0, 1].into(), HeaderMap::new())
    }

    /// Connects from a loopback address, and sends `headers` with every request.
    pub(super) fn with_address(admin: &str, local: IpAddr, headers: HeaderMap) -> Result<Self> {
        let client = Client::builder()
            .no_proxy()
            .tls_certs_only([])
            .timeout(TIMEOUT)
            .redirect(reqwest::redirect::Policy::none())
            .local_address(local)
            .default_headers(headers)
            .build()?;
        Ok(Self { client, console: format!("http://{admin}").parse()?, cookie: Mutex::default() })
    }

    pub(super) fn cookie(&self) -> String {
        self.cookie.lock().expect("no panic while it is held").clone()
    }

    pub(super) async fn open(&self, address: &str) -> Result<Page> {
        self.navigate(address, None).await
    }

    /// Asks for a page, and fills in the login form that comes instead.
    pub(super) async fn log_in(&self, address: &str, user: &str, password: &str) -> Result<Page> {
        let page = self.open(address).await?;
        let fields = [
            ("csrf", page.after("name=\"csrf\" value=\"")?),
            ("next", page.after("name=\"next\" value=\"")?),
            ("user", user),
            ("password", password),
        ];
        let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        self.navigate("/console/login", Some(form)).await
    }

    /// Asks for a page, and follows the link to the identity provider that comes instead.
    pub(super) async fn sign_on(&self, address: &str) -> Result<Page> {
        const START: &str = "/console/login/oidc";
        let page = self.open(address).await?;
        self.open(&format!("{START}{}", page.after(START)?)).await
    }

    async fn navigate(&self, address: &str, mut form: Option<String>) -> Result<Page> {
        let mut url = self.console.join(address)?;
        for _ in 0..REDIRECTS_MAX {
            let request = match form.take() {
                Some(form) => self.client.post(url.clone()).body(form),
                None => self.client.get(url.clone()),
            };
            let response = request.header(COOKIE, self.cookie()).send().await?;
            if let Some(cookie) = response.headers().get(SET_COOKIE) {
                let (cookie, _) =
                    cookie.to_str()?.split_once(';').context("a cookie's attributes")?;
                cookie.clone_into(&mut self.cookie.lock().expect("no panic while it is held"));
            }
            let Some(location) = response.headers().get(LOCATION) else {
                let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
                let (status, address) =
                    (response.status().as_u16(), format!("{}{query}", url.path()));
                return Ok(Page { status, address, text: response.text().await? });
            };
            url = url.join(location.to_str()?)?;
        }
        bail!("more than {REDIRECTS_MAX} redirects from {address}")
    }
}

impl Page {
    /// Checks that it is the page at `address`, for a user who has logged in.
    pub(super) fn is_for(&self, user: &str, address: &str) -> Result<()> {
        ensure!(self.address == address && self.text.contains("/console/logout"), "{self:?}");
        self.says(200, user)
    }

    pub(super) fn is_login(&self) -> Result<()> {
        ensure!(self.status == 200 && self.address.starts_with("/console/login?"), "{self:?}");
        Ok(())
    }

    pub(super) fn says(&self, status: u16, text: &str) -> Result<()> {
        ensure!(
            self.status == status && self.text.contains(text),
            "not {status}, `{text}`: {self:?}"
        );
        Ok(())
    }

    /// The rest of an attribute's value.
    pub(super) fn after(&self, start: &str) -> Result<&str> {
        let rest = self.text.split_once(start).and_then(|(_, rest)| rest.split_once('"'));
        Ok(rest.with_context(|| format!("no `{start}` in {self:?}"))?.0)
    }
}
