//! What is declared about each request.

use std::fmt;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::problem::{Code, Result};
use crate::routes::Name;
use crate::shape::{Definition, Shape};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Get,
    Post,
    Put,
    Patch,
    Delete,
}

impl Method {
    pub fn word(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Patch => "PATCH",
            Self::Delete => "DELETE",
        }
    }

    /// Whether the fields that are not in the path are a JSON body, and not the query.
    pub fn has_body(self) -> bool {
        !matches!(self, Self::Get | Self::Delete)
    }
}

/// An operation of Kafka's ACLs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permission {
    Read,
    Create,
    Delete,
    Alter,
    Describe,
    DescribeConfigs,
    AlterConfigs,
}

/// What a permission is needed on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The cluster. Tenants share the brokers, and never have this.
    Cluster,
    /// The cluster resource, for the part that belongs to the user's tenant.
    Namespace,
    /// The cluster, for the operator's users. For the users of the tenant that this field of the
    /// request names, their part of it.
    Tenant(&'static str),
    /// The topic that this field of the request names.
    Topic(&'static str),
    /// The group that this field of the request names.
    Group(&'static str),
    /// All topics, because the request selects topics by patterns.
    EveryTopic,
    /// At least one topic. The response has only the permitted ones.
    AnyTopic,
    /// At least one group. The response has only the permitted ones.
    AnyGroup,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Right(pub Permission, pub Scope);

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} on ", self.0)?;
        match self.1 {
            Scope::Cluster => f.write_str("the cluster (not for tenants)"),
            Scope::Namespace => f.write_str("the cluster"),
            Scope::Tenant(field) => {
                write!(f, "the cluster (not for tenants other than `{field}`)")
            }
            Scope::Topic(field) => write!(f, "the topic `{field}`"),
            Scope::Group(field) => write!(f, "the group `{field}`"),
            Scope::EveryTopic => f.write_str("every topic"),
            Scope::AnyTopic => f.write_str("the listed topics"),
            Scope::AnyGroup => f.write_str("the listed groups"),
        }
    }
}

#[derive(Debug)]
pub struct Route {
    pub name: Name,
    pub section: &'static str,
    pub method: Method,
    /// With fields of the request in braces.
    pub path: &'static str,
    /// The status of a successful response.
    pub status: u16,
    /// All of them are needed. Never empty.
    pub rights: &'static [Right],
    /// The fields of the request that its audit line has. No secrets.
    pub audited: &'static [&'static str],
    /// Its errors besides those that [every request](Self::errors) can have.
    pub(crate) own_errors: &'static [Code],
    /// How long a client waits for the response.
    pub timeout: Duration,
    pub(crate) request: &'static Definition,
    pub(crate) response: Shape,
    /// Checks that JSON is such a request.
    pub(crate) check: fn(Value) -> Result<()>,
}

impl Route {
    /// Whether the audit log records it when it succeeds.
    pub fn is_change(&self) -> bool {
        self.method != Method::Get
    }

    /// Whether it is the work of a consumer. That has no audit line, and ends when its client disconnects.
    pub fn is_work(&self) -> bool {
        matches!(self.name, Name::ReceiveRecords | Name::AcknowledgeRecords)
    }

    pub(crate) fn errors(&self) -> impl Iterator<Item = Code> {
        use Code as C;
        const COMMON: [Code; 6] = [
            C::Invalid,
            C::Unauthenticated,
            C::Forbidden,
            C::TooLarge,
            C::UnsupportedMediaType,
            C::Unavailable,
        ];
        COMMON.into_iter().chain(self.own_errors.iter().copied())
    }

    pub(crate) fn has_in_path(&self, field: &str) -> bool {
        self.path.contains(&format!("{{{field}}}"))
    }
}

/// A request. Its conversions are not generic, so that they are compiled once, in this crate.
pub trait Endpoint: Sized + Send + 'static {
    type Response: Send;
    const ROUTE: &'static Route;

    fn encode(&self) -> Value;
    fn decode(request: Value) -> Result<Self>;
    fn encode_response(response: &Self::Response) -> Value;
    fn decode_response(response: Value) -> Result<Self::Response>;
}

pub(crate) fn encode(value: &impl Serialize) -> Value {
    serde_json::to_value(value).expect("all keys are text")
}

pub(crate) fn decode<T: DeserializeOwned>(value: Value, code: Code, what: &str) -> Result<T> {
    serde_path_to_error::deserialize(value)
        .map_err(|error| code.because(format!("invalid {what}: {error}")))
}

/// Declares all requests. A line without a right, or with a field that its request does not have,
/// does not compile.
macro_rules! routes {
    ($($section:literal {$(
        $name:ident: $method:ident $path:literal => $status:literal $response:ty,
        needs [$($permission:ident $scope:ident $(($field:ident))?),+],
        audit [$($audited:ident),*]
        $(, errors [$($error:ident),+])?
        $(, seconds $seconds:literal)?;
    )+})+) => {
        /// The name of each request.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        pub enum Name {
            $($($name,)+)+
        }

        impl Name {
            pub fn word(self) -> &'static str {
                match self {
                    $($(Self::$name => stringify!($name),)+)+
                }
            }

            pub fn route(self) -> &'static Route {
                ROUTES[self as usize]
            }
        }

        /// Every request, in the order of [`Name`].
        pub static ROUTES: &[&Route] = &[$($($name::ROUTE,)+)+];

        $($(impl Endpoint for $name {
            type Response = $response;
            const ROUTE: &'static Route = &Route {
                name: Name::$name,
                section: $section,
                method: Method::$method,
                path: $path,
                status: $status,
                rights: &[$(
                    Right(Permission::$permission, Scope::$scope $((stringify!($field)))?)
                ),+],
                audited: &[$(stringify!($audited)),*],
                own_errors: &[$($(Code::$error),+)?],
                timeout: Duration::from_secs([$($seconds,)? 60][0]),
                request: match <Self as Shaped>::SHAPE {
                    Shape::Object(definition) => definition,
                    _ => panic!("a request is an object"),
                },
                response: <$response as Shaped>::SHAPE,
                check: |request| Self::decode(request).map(drop),
            };

            fn encode(&self) -> Value {
                $($(let _ = &self.$field;)?)+
                $(let _ = &self.$audited;)*
                $crate::route::encode(self)
            }

            fn decode(request: Value) -> Result<Self> {
                $crate::route::decode(request, Code::Invalid, "request")
            }

            fn encode_response(response: &Self::Response) -> Value {
                $crate::route::encode(response)
            }

            fn decode_response(response: Value) -> Result<Self::Response> {
                $crate::route::decode(response, Code::Unavailable, "response")
            }
        })+)+
    };
}

pub(crate) use routes;
