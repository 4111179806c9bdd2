//! Verifies the certificate of a peer that connects to the RPC port.
//!
//! Invariant: the intermediate certificates that a peer sends are never examined. The CA signs
//! nodes directly, and the search for a path through a stranger's chain can take many seconds.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

/// Makes a verifier accept only certificates that one of its roots has signed directly.
#[derive(Debug)]
pub(super) struct DirectlySigned(pub(super) Arc<dyn ClientCertVerifier>);

impl ClientCertVerifier for DirectlySigned {
    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.0.verify_client_cert(end_entity, &[], now)
    }

    fn client_auth_mandatory(&self) -> bool {
        self.0.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
    use rustls::RootCertStore;
    use rustls::server::WebPkiClientVerifier;

    use super::{Arc, ClientCertVerifier, DirectlySigned, UnixTime};

    fn subject(name: &str, is_ca: IsCa) -> (CertificateParams, KeyPair) {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = is_ca;
        (params, KeyPair::generate().expect("a key"))
    }

    #[test]
    fn intermediates_are_not_examined() {
        let (root, root_key) = subject("root", IsCa::Ca(BasicConstraints::Unconstrained));
        let (middle, middle_key) = subject("middle", IsCa::Ca(BasicConstraints::Unconstrained));
        let (leaf, leaf_key) = subject("leaf", IsCa::NoCa);
        let mut roots = RootCertStore::empty();
        roots.add(root.self_signed(&root_key).expect("signed").der().clone()).expect("a root");
        let root = Issuer::new(root, root_key);
        let chain = [middle.signed_by(&middle_key, &root).expect("signed").der().clone()];
        let direct = leaf.signed_by(&leaf_key, &root).expect("signed");
        let indirect = leaf.signed_by(&leaf_key, &Issuer::new(middle, middle_key)).expect("signed");

        let provider = crate::tls::provider();
        let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider);
        let (plain, now) = (builder.build().expect("it has a root"), UnixTime::now());
        plain.verify_client_cert(indirect.der(), &chain, now).expect("the chain is valid");
        let verifier = DirectlySigned(plain);
        verifier.verify_client_cert(direct.der(), &chain, now).expect("the root has signed it");
        verifier.verify_client_cert(indirect.der(), &chain, now).expect_err("it needs the chain");
    }
}
