// Package access applies a tenant's access rules and its waiver in connectors.
//
// Decide is the one function that picks the rules for a sign-in. RADIUS, the portal, the help desk and `strongroom connect explain` all
// call it through a Gate, which keeps the signed list and asks the directory. The cluster then enforces the rules that were picked.
package access
