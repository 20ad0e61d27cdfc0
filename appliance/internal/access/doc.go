// Package access applies a tenant's access rules and its waiver in connectors.
//
// Gate.Decide is the one function that picks the rules for a sign-in. RADIUS, the portal, the help desk and `strongroom connect explain` all
// call it. The cluster then enforces the rules that were picked.
package access
