//! The lines that connect an engine to the catalog. They never contain a secret: engines read the
//! password from `STRANDLINE_PASSWORD`, and find their own credentials for the store.

use serde_json::{Value, json};
use strandline_admin_api::types::TableCatalog;

/// The versions that the tests run.
const SPARK_RUNTIME: &str = "org.apache.iceberg:iceberg-spark-runtime-4.1_2.13:1.12.0";
const BUNDLE_VERSION: &str = "1.12.0";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engine {
    DuckDb,
    Spark,
    Trino,
    PyIceberg,
}

#[derive(Debug)]
pub struct Connection<'a> {
    /// The URL of the catalog.
    pub url: &'a str,
    /// The user who logs in, if the catalog needs one.
    pub user: Option<&'a str>,
    pub catalog: &'a TableCatalog,
}

impl Connection<'_> {
    pub fn lines(&self, engine: Engine) -> Vec<String> {
        match engine {
            Engine::DuckDb => self.duckdb(),
            Engine::Spark => self.spark(),
            Engine::Trino => self.trino(),
            Engine::PyIceberg => self.pyiceberg(),
        }
    }

    fn scheme(&self) -> &str {
        self.catalog.location.split(':').next().unwrap_or_default()
    }

    fn property(&self, name: &str) -> Option<&str> {
        self.catalog.properties.get(name).map(String::as_str)
    }

    fn duckdb(&self) -> Vec<String> {
        let quoted = |text: &str| format!("'{}'", text.replace('\'', "''"));
        let mut lines = vec!["INSTALL iceberg; LOAD iceberg;".to_owned()];
        if self.scheme() == "s3" {
            let region =
                self.property("s3.region").map(|region| format!(", REGION {}", quoted(region)));
            let endpoint = self.property("s3.endpoint").and_then(|url| url.split_once("://"));
            let endpoint = endpoint.map(|(scheme, host)| {
                format!(
                    ", ENDPOINT {}, URL_STYLE 'path', USE_SSL {}",
                    quoted(host),
                    scheme == "https"
                )
            });
            let options = region.unwrap_or_default() + &endpoint.unwrap_or_default();
            lines.push(format!(
                "CREATE SECRET strandline_store (TYPE s3, PROVIDER credential_chain{options});"
            ));
        }
        let login = match self.user {
            None => "AUTHORIZATION_TYPE 'none'".to_owned(),
            Some(user) => {
                format!("CLIENT_ID {}, CLIENT_SECRET getenv('STRANDLINE_PASSWORD')", quoted(user))
            }
        };
        let (warehouse, url) =
            (quoted(self.catalog.warehouse.as_deref().unwrap_or("strandline")), quoted(self.url));
        lines.push(format!(
            "ATTACH {warehouse} AS strandline (TYPE iceberg, ENDPOINT {url}, {login}, ACCESS_DELEGATION_MODE 'none');"
        ));
        lines
    }

    fn spark(&self) -> Vec<String> {
        let quoted = |text: &str| format!("'{}'", text.replace('\'', r"'\''"));
        let clouds = [("s3", "aws"), ("gs", "gcp"), ("abfss", "azure"), ("wasbs", "azure")];
        let cloud = clouds.iter().find(|(scheme, _)| *scheme == self.scheme());
        let bundle = cloud.map(|(_, cloud)| {
            format!(",org.apache.iceberg:iceberg-{cloud}-bundle:{BUNDLE_VERSION}")
        });
        let conf = |name: &str, value: &str| {
            format!("  --conf spark.sql.catalog.strandline{name}={value}")
        };
        let mut lines = vec![
            format!("spark-sql --packages {SPARK_RUNTIME}{}", bundle.unwrap_or_default()),
            conf("", "org.apache.iceberg.spark.SparkCatalog"),
            conf(".type", "rest"),
            conf(".uri", &quoted(self.url)),
        ];
        lines.extend(self.catalog.warehouse.iter().map(|name| conf(".warehouse", &quoted(name))));
        lines.extend(self.user.map(|user| {
            conf(".credential", &format!("{}:\"$STRANDLINE_PASSWORD\"", quoted(user)))
        }));
        lines.extend(
            self.catalog
                .properties
                .iter()
                .map(|(name, value)| conf(&format!(".{name}"), &quoted(value))),
        );
        lines.iter_mut().rev().skip(1).for_each(|line| line.push_str(" \\"));
        lines
    }

    fn trino(&self) -> Vec<String> {
        let mut lines = vec![
            "# etc/catalog/strandline.properties".to_owned(),
            "connector.name=iceberg".to_owned(),
            "iceberg.catalog.type=rest".to_owned(),
            format!("iceberg.rest-catalog.uri={}", self.url),
            "iceberg.rest-catalog.view-endpoints-enabled=false".to_owned(),
        ];
        lines.extend(
            self.catalog
                .warehouse
                .iter()
                .map(|name| format!("iceberg.rest-catalog.warehouse={name}")),
        );
        if let Some(user) = self.user {
            lines.push("iceberg.rest-catalog.security=OAUTH2".to_owned());
            lines.push(format!(
                "iceberg.rest-catalog.oauth2.credential={user}:${{ENV:STRANDLINE_PASSWORD}}"
            ));
        }
        let file_system = match self.scheme() {
            "s3" => "native-s3",
            "gs" => "native-gcs",
            "abfss" | "wasbs" => "native-azure",
            _ => "hadoop",
        };
        lines.push(format!("fs.{file_system}.enabled=true"));
        if self.scheme() == "abfss" && !self.catalog.location.contains(".dfs.") {
            lines.push(
                "# Trino cannot read this location: set table.azure.location=wasbs on the brokers."
                    .to_owned(),
            );
        }
        let of_s3 = self.catalog.properties.iter().filter(|(name, _)| name.starts_with("s3."));
        lines.extend(of_s3.map(|(name, value)| format!("{name}={value}")));
        lines
    }

    fn pyiceberg(&self) -> Vec<String> {
        // JSON's strings are Python's too.
        let quoted = |text: &str| Value::from(text).to_string();
        let mut arguments = format!("\"strandline\", type=\"rest\", uri={}", quoted(self.url));
        arguments.extend(
            self.catalog.warehouse.iter().map(|name| format!(", warehouse={}", quoted(name))),
        );
        arguments.extend(self.user.map(|user| {
            format!(
                ", credential={} + os.environ[\"STRANDLINE_PASSWORD\"]",
                quoted(&format!("{user}:"))
            )
        }));
        let imports = self
            .user
            .map(|_| "import os")
            .into_iter()
            .chain(["from pyiceberg.catalog import load_catalog"]);
        imports.map(str::to_owned).chain([format!("catalog = load_catalog({arguments})")]).collect()
    }
}

/// The URLs below which an engine has to read, each with its final slash.
pub fn folders(catalog: &TableCatalog) -> Vec<String> {
    let all = std::iter::once(&catalog.location).chain(&catalog.other_locations);
    all.map(|url| format!("{url}/")).collect()
}

/// The IAM policy that allows to read these folders and no others; `None` for other stores than S3.
pub fn s3_policy(catalog: &TableCatalog) -> Option<Value> {
    let (mut bucket, mut prefixes) = (String::new(), Vec::new());
    for folder in folders(catalog) {
        let (name, prefix) = folder.strip_prefix("s3://")?.split_once('/')?;
        name.clone_into(&mut bucket);
        prefixes.push(format!("{prefix}*"));
    }
    let partition = match catalog.properties.get("s3.region") {
        Some(region) if region.starts_with("cn-") => "aws-cn",
        Some(region) if region.starts_with("us-gov-") => "aws-us-gov",
        _ => "aws",
    };
    let bucket = format!("arn:{partition}:s3:::{bucket}");
    let objects: Vec<_> = prefixes.iter().map(|prefix| format!("{bucket}/{prefix}")).collect();
    let read = json!({"Effect": "Allow", "Action": "s3:GetObject", "Resource": objects});
    let condition = json!({"StringLike": {"s3:prefix": prefixes}});
    let list = json!({"Effect": "Allow", "Action": "s3:ListBucket", "Resource": bucket, "Condition": condition});
    Some(json!({"Version": "2012-10-17", "Statement": [read, list]}))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_does_not_reach_the_next_tenant_of_a_name() {
        let catalog = TableCatalog {
            location: "s3://lake/c/tables/acme.1".to_owned(),
            other_locations: vec!["s3://lake/c/tables/ID".to_owned()],
            ..TableCatalog::default()
        };
        let policy = s3_policy(&catalog).expect("it is at S3");
        let expected =
            json!(["arn:aws:s3:::lake/c/tables/acme.1/*", "arn:aws:s3:::lake/c/tables/ID/*"]);
        assert_eq!(policy["Statement"][0]["Resource"], expected);
        assert_eq!(
            s3_policy(&TableCatalog { location: "gs://lake/c".to_owned(), ..catalog }),
            None
        );
    }
}
