//go:build race

package models

// A history sends one request after the other, so a second one shows the race detector little that is new, at several times its usual cost.
const defaultHistories = 1
