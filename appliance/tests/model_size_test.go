//go:build !race

package tests

const defaultHistories = 8
