// Package access applies a tenant's access rules and its waiver in connectors.
//
// Gate.Decide is the one function that picks the rules for a sign-in. RADIUS, the portal, PAM, privacyIDEA, LemonLDAP,
// the help desk and `strongroom connect explain` all call it. The cluster then enforces the rules that were picked.
//
// Case adds the policy and an account to that decision, to predict what the cluster will say. The commands plan, check
// and explain, the help desk and the enrolment pages all ask it.
//
// Rules are applied before a phone rings, and again for each token and each page of "My account". Memberships are never
// cached, so a change counts at once. The directory is asked only about groups that can change the decision. An unknown
// fact never counts as "no". An address is unknown if it is loopback or a proxy's own.
// RADIUS names the rule that refuses only after it has checked the password itself.
//
// The waiver never covers a suspended account, or somebody who has enrolled under another spelling. A waived sign-in trusts no browser.
package access
