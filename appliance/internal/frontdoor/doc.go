// Package frontdoor has only tests. They run the portal, its OpenID provider, RADIUS and the privacyIDEA connector against one
// real node and Debian's slapd. All but slapd runs in the test's process.
//
// The files rig_*_test.go have the rig. startSite starts everything, and site_test.go shows a short test that uses it.
package frontdoor
