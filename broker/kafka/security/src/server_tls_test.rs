//! Reloads of a listener's files, and what they revoke.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use futures::FutureExt as _;
use rcgen::{
    BasicConstraints, Certificate, CertificateParams, CertificateRevocationList,
    CertificateRevocationListParams, CertifiedIssuer, DnType, DnValue, IsCa, Issuer, KeyIdMethod,
    KeyPair, RevokedCertParams, SigningKey, date_time_ymd,
};
use strandline_settings::{Loader, Machine, Profile};

use crate::{Principal, ServerTls};

const KEYS: &str = "ssl.keystore.location";
const TRUSTED: &str = "ssl.truststore.location";
const PINNED: &str = "ssl.pinned.certificates.location";
const REVOKED: &str = "ssl.crl.location";

type Authority = CertifiedIssuer<'static, KeyPair>;

fn params(name: &str, serial: u64, is_ca: bool) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.serial_number = Some(serial.into());
    params.use_authority_key_identifier_extension = true;
    params.is_ca = if is_ca { IsCa::Ca(BasicConstraints::Unconstrained) } else { IsCa::NoCa };
    params
}

fn key() -> KeyPair {
    KeyPair::generate().unwrap()
}

fn authority(name: &str) -> Authority {
    Authority::self_signed(params(name, 100, true), key()).unwrap()
}

fn issue(authority: &Authority, serial: u64) -> Certificate {
    params("client", serial, false).signed_by(&key(), authority).unwrap()
}

fn signed_list(
    authority: &Issuer<'_, impl SigningKey>,
    serials: &[u64],
) -> CertificateRevocationList {
    list_with_key_id(authority, serials, KeyIdMethod::Sha256)
}

fn list_with_key_id(
    authority: &Issuer<'_, impl SigningKey>,
    serials: &[u64],
    key_identifier_method: KeyIdMethod,
) -> CertificateRevocationList {
    let entry = |serial: &u64| RevokedCertParams {
        serial_number: (*serial).into(),
        revocation_time: date_time_ymd(2020, 1, 1),
        reason_code: None,
        invalidity_date: None,
    };
    let params = CertificateRevocationListParams {
        this_update: date_time_ymd(2020, 1, 1),
        next_update: date_time_ymd(2021, 1, 1),
        crl_number: 1.into(),
        issuing_distribution_point: None,
        revoked_certs: serials.iter().map(entry).collect(),
        key_identifier_method,
    };
    params.signed_by(authority).unwrap()
}

fn list(authority: &Authority, serials: &[u64]) -> String {
    signed_list(authority, serials).pem().unwrap()
}

/// The four files, each named after its setting.
struct Folder {
    dir: tempfile::TempDir,
    writes: Cell<u64>,
}

impl Folder {
    fn new(authority: &Authority) -> Self {
        let folder = Self { dir: tempfile::tempdir().unwrap(), writes: Cell::new(0) };
        folder.write(KEYS, authority.key().serialize_pem() + &authority.pem());
        folder.write(TRUSTED, authority.pem());
        folder.write(PINNED, "");
        folder.write(REVOKED, list(authority, &[]));
        folder
    }

    fn write(&self, setting: &str, content: impl AsRef<[u8]>) {
        let path = self.dir.path().join(setting);
        std::fs::write(&path, content).unwrap();
        // File systems may have coarse times.
        let time = UNIX_EPOCH + Duration::from_secs(self.writes.replace(self.writes.get() + 1));
        std::fs::File::open(path).unwrap().set_modified(time).unwrap();
    }

    fn open(&self) -> Result<Arc<ServerTls>, String> {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.set("ssl.client.auth=required").unwrap();
        for setting in [KEYS, TRUSTED, PINNED, REVOKED] {
            loader.set(&format!("{setting}={}", self.dir.path().join(setting).display())).unwrap();
        }
        ServerTls::open(loader.finish().unwrap().of_listener("A"), false).map(Arc::new)
    }
}

fn accepts(tls: &Arc<ServerTls>, chain: &[&Certificate]) -> bool {
    tls.current();
    let chain: Vec<_> = chain.iter().map(|it| it.der().clone()).collect();
    tls.revoked(Some(&chain), Principal::anonymous()).now_or_never().is_none()
}

fn refused(tls: &ServerTls) -> Vec<&'static str> {
    tls.current();
    tls.refused_files().iter().map(|file| file.setting).collect()
}

#[test]
fn an_unusable_file_keeps_its_content_is_reported_and_holds_up_no_other() {
    let ca = authority("ca");
    let [good, revoked_before, revoked_after] = [1, 2, 3].map(|serial| issue(&ca, serial));
    let pinned = issue(&authority("other"), 1);
    for broken in [KEYS, TRUSTED, PINNED, REVOKED] {
        let folder = Folder::new(&ca);
        folder.write(PINNED, pinned.pem());
        folder.write(REVOKED, list(&ca, &[2]));
        let tls = folder.open().unwrap();
        folder.write(PINNED, "");
        folder.write(REVOKED, list(&ca, &[2, 3]));
        let usable = std::fs::read(folder.dir.path().join(broken)).unwrap();
        // The keystore lacks only its key.
        folder.write(broken, if broken == KEYS { ca.pem() } else { "damaged".to_owned() });
        let accepted =
            || [&good, &revoked_before, &revoked_after, &pinned].map(|it| accepts(&tls, &[it]));
        assert_eq!(accepted(), [true, false, broken == REVOKED, broken == PINNED], "{broken}");
        assert_eq!(refused(&tls), [broken]);
        assert!(folder.open().unwrap_err().contains(broken));
        folder.write(broken, usable);
        assert_eq!(accepted(), [true, false, false, false], "{broken}");
        assert!(refused(&tls).is_empty());
    }
}

#[test]
fn each_key_of_an_authority_has_its_own_lists() {
    let [old, new] = ["ca", "ca"].map(authority);
    let clients = [issue(&old, 1), issue(&old, 2), issue(&new, 1), issue(&new, 2)];
    let folder = Folder::new(&old);
    folder.write(TRUSTED, old.pem() + &new.pem());
    let tls = folder.open().unwrap();
    for (lists, expected) in [
        ([list(&old, &[1]), list(&new, &[2])], [false, true, true, false]),
        ([list(&new, &[2]), list(&old, &[1])], [false, true, true, false]),
        // An older list hides no newer one, and a key without a list gets those of the other.
        ([list(&new, &[]), list(&new, &[1])], [false, true, false, true]),
    ] {
        folder.write(REVOKED, lists.concat());
        assert_eq!(clients.each_ref().map(|it| accepts(&tls, &[it])), expected);
    }
}

/// A list that the key of `authority` has signed under another common name.
fn renamed_list(authority: &Authority, name: DnValue, serials: &[u64]) -> String {
    let mut params = params("", 100, true);
    params.distinguished_name.push(DnType::CommonName, name);
    signed_list(&Issuer::new(params, authority.key()), serials).pem().unwrap()
}

/// Its certificate does not name the key of its issuer.
fn issue_without_key_id(authority: &Authority, serial: u64) -> Certificate {
    let mut params = params("client", serial, false);
    params.use_authority_key_identifier_extension = false;
    params.signed_by(&key(), authority).unwrap()
}

#[test]
fn a_list_of_a_trusted_authority_applies_whatever_it_calls_its_issuer() {
    let other = authority("other");
    for algorithm in [&rcgen::PKCS_ECDSA_P256_SHA256, &rcgen::PKCS_ECDSA_P521_SHA512] {
        // With the second method, only the signature connects the list with the authority.
        for method in [KeyIdMethod::Sha256, KeyIdMethod::Sha512] {
            let mut own = params("ca", 100, true);
            own.key_identifier_method = method;
            let ca =
                Authority::self_signed(own, KeyPair::generate_for(algorithm).unwrap()).unwrap();
            let clients =
                [issue(&ca, 1), issue_without_key_id(&ca, 1), issue(&ca, 2), issue(&other, 1)];
            for name in [DnValue::PrintableString("ca".try_into().unwrap()), "renamed".into()] {
                let folder = Folder::new(&other);
                folder.write(REVOKED, renamed_list(&ca, name, &[1]));
                let tls = folder.open().unwrap();
                // The list is there before its authority is trusted.
                folder.write(TRUSTED, other.pem() + &ca.pem());
                let accepted = clients.each_ref().map(|it| accepts(&tls, &[it]));
                assert_eq!(accepted, [false, false, true, true]);
                assert!(refused(&tls).is_empty());
            }
        }
    }
}

#[test]
fn lists_of_one_key_apply_together_although_they_identify_it_differently() {
    let ca = authority("ca");
    let other = list_with_key_id(&ca, &[2], KeyIdMethod::Sha512).pem().unwrap();
    let folder = Folder::new(&ca);
    folder.write(REVOKED, list(&ca, &[1]) + &other);
    let tls = folder.open().unwrap();
    assert_eq!([1, 2, 3].map(|serial| accepts(&tls, &[&issue(&ca, serial)])), [false, false, true]);
}

#[test]
fn a_list_of_an_intermediate_authority_applies_by_its_key_or_its_name_in_any_encoding() {
    let root = authority("root");
    let middle = Authority::signed_by(params("middle", 7, true), key(), &root).unwrap();
    let folder = Folder::new(&root);
    let tls = folder.open().unwrap();
    for (name, revoked) in [
        ("renamed".into(), issue(&middle, 1)),
        (DnValue::PrintableString("middle".try_into().unwrap()), issue_without_key_id(&middle, 1)),
        (DnValue::BmpString("Middle".try_into().unwrap()), issue_without_key_id(&middle, 1)),
    ] {
        folder.write(REVOKED, renamed_list(&middle, name, &[1]));
        assert!(!accepts(&tls, &[&revoked, middle.as_ref()]));
        assert!(accepts(&tls, &[&issue(&middle, 2), middle.as_ref()]));
    }
}

#[test]
fn removing_an_authority_ends_only_its_connections() {
    let [kept, removed] = ["kept", "removed"].map(authority);
    let folder = Folder::new(&kept);
    folder.write(TRUSTED, kept.pem() + &removed.pem());
    let tls = folder.open().unwrap();
    let mut connections = [&kept, &removed].map(|ca| {
        let chain = vec![issue(ca, 1).der().clone()];
        tls.revoked(Some(&chain), Principal::anonymous()).boxed()
    });
    let mut are_open = || connections.each_mut().map(|it| it.now_or_never().is_none());
    assert_eq!(are_open(), [true, true]);
    folder.write(TRUSTED, kept.pem());
    tls.current();
    assert_eq!(are_open(), [true, false]);
}

#[test]
fn revoking_an_intermediate_authority_refuses_its_clients() {
    let root = authority("root");
    let middle = Authority::signed_by(params("middle", 7, true), key(), &root).unwrap();
    let chain = [&issue(&middle, 1), middle.as_ref()];
    let folder = Folder::new(&root);
    let tls = folder.open().unwrap();
    assert!(accepts(&tls, &chain));
    folder.write(REVOKED, list(&root, &[]) + &list(&root, &[7]));
    assert!(!accepts(&tls, &chain));
}

#[test]
fn a_list_needs_version_2_and_its_signature_but_no_number() {
    let ca = authority("ca");
    let folder = Folder::new(&ca);
    folder.write(REVOKED, WITHOUT_NUMBER);
    let tls = folder.open().unwrap();
    assert_eq!([1, 2].map(|serial| accepts(&tls, &[&issue(&ca, serial)])), [false, true]);
    folder.write(REVOKED, list(&ca, &[]) + VERSION_1);
    assert!(folder.open().unwrap_err().contains("version 1"));
    let mut damaged = signed_list(&ca, &[]).der().to_vec();
    *damaged.last_mut().unwrap() ^= 1;
    folder.write(REVOKED, damaged);
    assert!(folder.open().unwrap_err().contains("wrong signature"));
}

/// Made by `openssl ca -gencrl` with the extensions of Easy-RSA. It revokes serial 1 of `CN=ca`.
const WITHOUT_NUMBER: &str = "-----BEGIN X509 CRL-----
MIH6MIGgAgEBMAoGCCqGSM49BAMCMA0xCzAJBgNVBAMMAmNhFw0yNzAxMDIxNDQ4
MjhaFw0yNzA3MDExNDQ4MjhaMBQwEgIBARcNMjAwMTAxMDAwMDAwWqBMMEowSAYD
VR0jBEEwP4AUG38MCo+rTCN/JapGMRenS29VrUmhEaQPMA0xCzAJBgNVBAMMAmNh
ghQU3q2e1/ukPMGQXpbVxSifICB+SDAKBggqhkjOPQQDAgNJADBGAiEArZOCazql
VBBgkRhw0lD0f9VY8tOWl8zBtg3Dhb4MF8oCIQCNVvnusg3F95PVZ1Cco3j37Wrl
UUdSmENng8LgOAL4kQ==
-----END X509 CRL-----
";

/// The same without extensions.
const VERSION_1: &str = "-----BEGIN X509 CRL-----
MIGmME8wCgYIKoZIzj0EAwIwDTELMAkGA1UEAwwCY2EXDTI3MDEwMjE0NDgyOFoX
DTI3MDcwMTE0NDgyOFowFDASAgEBFw0yMDAxMDEwMDAwMDBaMAoGCCqGSM49BAMC
A0cAMEQCIFOOPJQqNLatHaDiply4f0BZ3LUKJEyRWR8I6BF35NlnAiAT24Cal8HY
tFJnZzACUSQEe0w/AL2yjEye8MCV5Pgx0g==
-----END X509 CRL-----
";
