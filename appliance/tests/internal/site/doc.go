// Package site runs the portal, its OpenID provider, RADIUS and the privacyIDEA connector for a test, against one real
// node and Debian's slapd. All but slapd runs in the test's process.
//
// [Start] starts everything, and journeys/site_test.go has short tests that show how to use it. [Site.StartDesk] adds a
// help desk. Each page that a [Browser] gets from the portal must have a way on, and one main action: see checkWayOn.
//
// Tests with "Directory" in their names use rig.StartCompany, so `make interop` repeats them with Samba.
package site
