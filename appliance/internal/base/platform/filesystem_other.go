//go:build !linux

package platform

// IsOnNetwork is false here. It matters only on a node.
func IsOnNetwork(string) bool { return false }
