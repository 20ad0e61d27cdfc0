//go:build e2e && !race

package models

const defaultHistories = 8
