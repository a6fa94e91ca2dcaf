//! Files of CAs and revocation lists. The replica and `openssl verify` judge each caller, and must agree.

use rcgen::{
    BasicConstraints, CertificateParams, DnType, DnValue, ExtendedKeyUsagePurpose, IsCa,
    KeyUsagePurpose, date_time_ymd,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::version::TLS13;

use super::line::{Line, STATUS, certificate_is_refused, scrape, tls, tls_with};
use super::pki::{Authority, ca_named, named, openssl};
use super::site::{IN_FORCE, Site, change};
use crate::cluster::{Cluster, free_ports};
use crate::tool::until;

const GOOD: &str = "it is let in";

struct Judges {
    site: Site,
    cluster: Cluster,
}

impl Judges {
    async fn start() -> Self {
        let site = Site::new();
        site.write("cas.pem", &site.read("ca.pem"));
        let settings = [("FTQUEUE_TLS_CLIENT_CA", &*site.path("cas.pem")), ("FTQUEUE_CALLERS", "")];
        Self { cluster: site.start(1, &settings).await, site }
    }

    async fn trust(&self, sections: &[&str]) {
        let text = sections.concat().replace('\u{feff}', "");
        change(&self.cluster, IN_FORCE, || self.site.write("cas.pem", &text)).await;
    }

    /// Has both judge a caller of `signer` with the serial number 1, which sends the certificate of `signer` along.
    async fn say(&self, signer: &Authority, flags: &str, expected: &str) {
        let mut fields = named(&["worker.example.org"]);
        fields.use_authority_key_identifier_extension = true;
        let own = signer.sign(&fields);
        own.save(&self.site, "own");
        self.site.write("sent.pem", &signer.pem);
        let verify = format!(
            "verify -purpose sslclient -no-CApath -CAfile cas.pem -untrusted sent.pem {flags} own.pem"
        );
        let verified = openssl(&self.site, &verify);
        assert_eq!(verified.is_ok(), expected == GOOD, "{expected}, but openssl says {verified:?}");

        let mut chain = own.for_rustls().unwrap();
        let mut chains = Vec::new();
        // A CA that is in the file need not be sent.
        if self.site.read("cas.pem").contains(signer.pem.trim_start_matches('\u{feff}')) {
            chains.push(chain.clone());
        }
        chain.cert.push(signer.der.clone());
        for chain in chains.into_iter().chain([chain]) {
            let tls = tls_with(&self.site, Some(chain), &TLS13);
            let address = self.cluster.replicas[0].grpc;
            match expected {
                GOOD => {
                    drop(Line::open(address, &tls).await.unwrap().call(STATUS, &[]).await.unwrap())
                }
                why => certificate_is_refused(address, &tls, why).await,
            }
        }
    }
}

type Change = fn(&mut CertificateParams);
const EXPIRED: Change = |ca| ca.not_after = date_time_ymd(2020, 1, 1);

fn changed(name: &str, change: Change) -> CertificateParams {
    let mut fields = ca_named(name);
    change(&mut fields);
    fields
}

#[tokio::test]
async fn every_ca_of_a_chain_is_checked_wherever_it_comes_from() {
    let judges = Judges::start().await;
    let cases: [(Change, _); 6] = [
        (|_| (), GOOD),
        (EXPIRED, "has expired"),
        (|ca| ca.not_before = date_time_ymd(3000, 1, 1), "a CA above it is not valid yet"),
        (|ca| ca.is_ca = IsCa::ExplicitNoCa, "is not a CA"),
        (|ca| ca.key_usages = vec![KeyUsagePurpose::DigitalSignature], "is not a CA"),
        (|ca| ca.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth], "clientAuth"),
    ];
    for (change, expected) in cases {
        let root = Authority::new();
        let team = root.below(changed("team", change));
        for (file, flags) in [
            (&[&*team.pem, &root.pem][..], ""),
            (&[&root.pem], ""),
            (&[&team.pem], "-partial_chain"),
        ] {
            judges.trust(file).await;
            judges.say(&team, flags, expected).await;
        }
        let root = Authority::root(changed("root", change));
        let team = root.below(ca_named("team"));
        judges.trust(&[&root.pem, &team.pem]).await;
        judges.say(&team, "", expected).await;
    }
    let root = Authority::root(changed("root", |ca| {
        ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0))
    }));
    judges.trust(&[&root.pem]).await;
    judges.say(&root, "", GOOD).await;
    judges.say(&root.below(ca_named("team")), "", "pathlen").await;
}

#[tokio::test]
async fn a_revoked_ca_is_refused_although_it_is_in_the_file() {
    let (judges, root) = (Judges::start().await, Authority::new());
    let team = root.below(changed("team", |ca| ca.serial_number = Some(200.into())));
    for (cas, serial, expected) in [
        (root.pem.clone() + &team.pem, 9, GOOD),
        (root.pem.clone() + &team.pem, 200, "a CA above it is revoked"),
        (root.pem.clone(), 200, "a CA above it is revoked"),
        (team.pem.clone(), 200, "a CA above it is revoked"),
    ] {
        judges.trust(&[&cas, &root.fresh_list(serial), &team.fresh_list(9)]).await;
        judges.say(&team, "-crl_check_all", expected).await;
    }
}

#[tokio::test]
async fn a_revoked_ca_is_refused_although_its_signature_is_unsupported() {
    let (judges, root) = (Judges::start().await, Authority::new());
    let mut team = Authority::root(ca_named("team"));
    team.pem = root.sign_with_sha512(&judges.site, &team, 200);
    team.der = CertificateDer::from_pem_slice(team.pem.as_bytes()).unwrap();
    for (serial, expected) in [(9, GOOD), (200, "a CA above it is revoked")] {
        judges.trust(&[&root.pem, &team.pem, &root.fresh_list(serial), &team.fresh_list(9)]).await;
        judges.say(&team, "-crl_check_all", expected).await;
    }
}

#[tokio::test]
async fn two_cas_with_one_name_have_a_list_each() {
    let (judges, root) = (Judges::start().await, Authority::root(ca_named("root")));
    let roots = [(); 2].map(|()| Authority::new());
    let teams = [(); 2].map(|()| root.below(ca_named("team")));
    for ([old, new], cas) in [
        (&roots, roots[0].pem.clone() + &roots[1].pem),
        (&teams, root.pem.clone() + &teams[0].pem + &teams[1].pem),
        (&teams, root.pem.clone()),
    ] {
        for (serial, expected) in [(9, GOOD), (1, "it is revoked")] {
            judges.trust(&[&cas, &old.fresh_list(9), &new.fresh_list(serial)]).await;
            judges.say(old, "-crl_check", GOOD).await;
            judges.say(new, "-crl_check", expected).await;
        }
    }
    judges.trust(&[&root.pem, &root.damaged_list()]).await;
    judges.say(&root, "-crl_check", "but not its signature").await;
}

#[tokio::test]
async fn a_list_applies_however_it_spells_the_name_of_its_ca() {
    let (judges, root) = (Judges::start().await, Authority::root(ca_named("the root")));
    let team = root.below(changed("the team", |ca| ca.serial_number = Some(200.into())));
    // The certificates have their names as UTF8String.
    let printable = |name: &str| {
        let (mut fields, name) = (ca_named(""), name.try_into().unwrap());
        fields.distinguished_name.push(DnType::CommonName, DnValue::PrintableString(name));
        fields
    };
    for cas in [root.pem.clone(), root.pem.clone() + &team.pem] {
        for (by_root, by_team, expected) in
            [(9, 9, GOOD), (9, 1, "it is revoked"), (200, 9, "a CA above it is revoked")]
        {
            let of_root = root.fresh_list_as(printable("the root"), by_root);
            let of_team = team.fresh_list_as(printable(" The  Team"), by_team);
            judges.trust(&[&cas, &of_root, &of_team]).await;
            judges.say(&team, "-crl_check_all", expected).await;
        }
    }
    // Some tools leave out parts of the name. openssl then finds no list, and refuses all callers.
    judges.trust(&[&root.pem, &root.fresh_list_as(ca_named("root"), 1)]).await;
    judges.say(&root, "-crl_check", "it is revoked").await;
    // If a CA of the file has the list's name, the list is that CA's alone.
    let twin = root.renewed(&ca_named("root"));
    judges.trust(&[&root.pem, &twin, &root.fresh_list_as(ca_named("root"), 1)]).await;
    judges.say(&root, "", GOOD).await;
}

#[tokio::test]
async fn a_renewed_ca_works_beside_its_expired_certificate() {
    let (judges, root) = (Judges::start().await, Authority::root(changed("root", EXPIRED)));
    let renewed = root.renewed(&ca_named("root"));
    for file in [[&*root.pem, &renewed], [&renewed, &root.pem]] {
        judges.trust(&file).await;
        judges.say(&root, "", GOOD).await;
    }
    assert!(!judges.cluster.replicas[0].log().contains("has expired"));
}

#[tokio::test]
async fn the_expiry_of_any_ca_is_warned_of() {
    let (site, root) = (Site::new(), Authority::new());
    let in_a_week = rustls::pki_types::UnixTime::now().as_secs() + 7 * 86_400 - 1;
    let mut fields = ca_named("team");
    fields.not_after = date_time_ymd(1970, 1, 1) + std::time::Duration::from_secs(in_a_week);
    let team = root.below(fields);
    team.sign(&CertificateParams::new(["127.0.0.1".to_owned()]).unwrap()).save(&site, "replica");
    site.append("replica.pem", &team.pem);
    site.write("ca.pem", root.pem.trim_start_matches('\u{feff}'));
    site.write("cas.pem", &(root.pem + &team.pem));
    let (metrics, cas) = (format!("127.0.0.1:{}", free_ports(1)[0]), site.path("cas.pem"));
    let cluster =
        site.start(1, &[("FTQUEUE_METRICS", &metrics), ("FTQUEUE_TLS_CLIENT_CA", &cas)]).await;

    assert_eq!(site.status(&cluster, "/security/certificate_expires"), [in_a_week]);
    let status = site.status(&cluster, "/security/warnings")[0].to_string();
    let page = scrape(&metrics, &tls(&site), Some(site.token("admin"))).await;
    let warning =
        |file| format!("{file}: the certificate of the CA `CN=team` expires within 7 days");
    for (file, metric) in [("replica.pem", "certificate"), ("cas.pem", "client_ca")] {
        assert!(status.contains(&warning(file)), "{status}");
        until("a warning", || cluster.replicas[0].log().contains(&warning(file))).await;
        let sample = format!("\nftqueue_{metric}_expiry_timestamp_seconds {in_a_week}");
        assert!(page.contains(&sample), "{page}");
    }
    site.write("ca.pem", &team.pem);
    assert!(crate::tool::run(&["certs", &site.path("")]).err.contains(&warning("ca.pem")));
}
