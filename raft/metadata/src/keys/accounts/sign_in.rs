//! Second factors, the rules for signing in, and the key that signs ID tokens.

use skep_placement::ids::RecordId;

use crate::keys::state_key;
use crate::wire::meta::v1::{FactorsRecord, OidcKeyRecord, SignInRules};

state_key!(
    /// The key of all second factors of a user.
    FactorsKey {
        /// The id of the user.
        user: RecordId,
    } in Meta, Factors holds FactorsRecord
);

state_key!(
    /// The key of the cluster's rules for signing in.
    SignInRulesKey {} in Meta, SignInRules holds SignInRules
);

state_key!(
    /// The key under which the OpenID Connect provider's signing key is stored.
    OidcKey {} in Meta, Oidc holds OidcKeyRecord
);
